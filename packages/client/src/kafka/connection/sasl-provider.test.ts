import { expect, test } from "vitest";
import { Ottla } from "../../ottla.ts";
import { ScriptedKafka } from "../../testing/scripted-kafka.test.kit.ts";
import type { SaslProvider } from "../../transport/sasl-options.ts";

function clientOf(server: ScriptedKafka, authenticate: SaslProvider["authenticate"]): Ottla {
  server.mechanisms = ["CUSTOM"];
  return server.client({ protocol: "kafka", saslProvider: { mechanism: "CUSTOM", authenticate } });
}

test("a provider runs several steps, and renews its session on the same connection", async () => {
  await using server = await ScriptedKafka.start();
  server.sessionLifetimeMs = 10_000;
  server.answerSasl = (message) => message.toUpperCase();
  const ottla = clientOf(server, async ({ host, port }, send) => void (await send(await send(Buffer.from(`${host}:${port}`)))));
  await server.run(ottla.connect());
  await server.host.clock.advance(9_000);
  await server.run(ottla.connect());
  expect(server.saslMessages).toEqual(["kafka:9092", "KAFKA:9092", "kafka:9092", "KAFKA:9092"]);
  expect(server.connections).toHaveLength(1);
});

test.each([() => {}, () => Promise.reject(new Error("wrapped"))])(
  "wrong credentials fail the login, however the provider handles the broker's error",
  async (handle) => {
    await using server = await ScriptedKafka.start();
    server.saslRefusals.push("Access denied");
    const ottla = clientOf(server, async (_, send) => void (await send(Buffer.from("x")).catch(handle)));
    await expect(server.run(ottla.connect())).rejects.toThrow("refuses the credentials for CUSTOM: Access denied");
  },
);

test("a provider that throws or hangs is retried", async () => {
  await using server = await ScriptedKafka.start();
  const faults = [() => Promise.reject(new Error("no credentials yet")), () => new Promise(() => {})];
  await server.run(clientOf(server, async (_, send) => void (await (faults.shift()?.() ?? send(Buffer.from("x"))))).connect());
  expect([server.connections.length, server.saslMessages]).toEqual([3, ["x"]]);
});

test("a message that is not awaited completes first, and a late one is rejected", async () => {
  await using server = await ScriptedKafka.start();
  let sendLate = async (message: Uint8Array) => message;
  await server.run(clientOf(server, async (_, send) => void (sendLate = send)(Buffer.from("x"))).connect());
  await expect(sendLate(Buffer.from("y"))).rejects.toThrow("after authenticate has returned");
  expect([server.violations, server.saslMessages]).toEqual([0, ["x"]]);
});

test.each<[object, string]>([
  [{ protocol: undefined }, 'without protocol: "kafka"'],
  [{ password: "x" }, "together with user, password or token"],
  [{ saslProvider: null }, "the function authenticate"],
])("saslProvider is rejected with %o", (options, message) => {
  const saslProvider = { mechanism: "CUSTOM", authenticate: async () => {} };
  expect(() => new Ottla({ bootstrap: "kafka", protocol: "kafka", saslProvider, ...options })).toThrow(message);
});
