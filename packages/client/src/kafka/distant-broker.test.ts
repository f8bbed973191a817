import { expect, test } from "vitest";
import { ScriptedKafka } from "../testing/scripted-kafka.test.kit.ts";

const LOGIN = { user: "ann", password: "secret", saslMechanism: "PLAIN", tls: true } as const;

async function brokerAt(roundTripMs: number): Promise<ScriptedKafka> {
  const server = await ScriptedKafka.start();
  server.mechanisms = ["PLAIN"];
  for (const { network } of [server.host, server.broker]) network.setFault({ delayMs: roundTripMs / 2 });
  return server;
}

test.each([600, 1_500, 2_500])("a login at a round trip of %i ms does not time out while its steps advance", async (roundTripMs) => {
  await using server = await brokerAt(roundTripMs);
  await server.run(server.client(LOGIN).connect({ silenceMs: 5_000 }));
  expect(server.logged).toEqual([]);
  expect(server.saslMessages).toHaveLength(1);
});

test("the caller's timeout ends a login that still advances", async () => {
  await using server = await brokerAt(1_500);
  await expect(server.host.clock.run(server.client(LOGIN).connect({ timeoutMs: 6_000 }), 6_001)).rejects.toThrow("within 6000 ms");
});

test("an address that accepts connections and closes them does not prolong the wait", async () => {
  await using server = await brokerAt(0);
  server.closesNext = Number.POSITIVE_INFINITY;
  await expect(server.host.clock.run(server.client().connect({ silenceMs: 5_000 }), 5_500)).rejects.toThrow("within 5000 ms");
});

test("an address that never answers is passed over after a second", async () => {
  await using server = await brokerAt(0);
  server.host.network.setFault({ stalled: true }, "nowhere");
  const ottla = server.client({ ...LOGIN, bootstrap: "nowhere:9092,kafka:9092" });
  await expect(server.host.clock.run(ottla.connect(), 1_200)).resolves.toBeUndefined();
});
