import { expect, test, vi } from "vitest";
import { ScriptedKafka } from "../testing/scripted-kafka.test.kit.ts";

const never = (): Promise<string[]> => new Promise(() => {});
const failing = (): Promise<string[]> => Promise.reject(new Error("the registry is down"));

test("calls share one lookup, and none follows while a broker responds", async () => {
  await using server = await ScriptedKafka.start();
  const bootstrap = vi.fn<typeof never>(async () => ["kafka:9092"]);
  const ottla = server.client({ bootstrap });
  expect(bootstrap).toHaveBeenCalledTimes(0);
  await server.run(Promise.all([ottla.connect(), ottla.connect()]));
  await server.host.clock.advance(60_000);
  await server.run(ottla.connect());
  expect(bootstrap).toHaveBeenCalledTimes(1);
});

test("a lookup that fails, hangs, or returns a dead address or none is logged and repeated", async () => {
  await using server = await ScriptedKafka.start();
  const lookups = [failing, never, () => ["dead:9092"], failing, () => []];
  await server.run(server.client({ bootstrap: () => lookups.shift()?.() ?? ["kafka:9092"] }).connect());
  expect(server.logged.filter((line) => line === "cannot look up the bootstrap addresses")).toHaveLength(4);
});

test("a failing lookup runs once a second, and the call reports its error", async () => {
  await using server = await ScriptedKafka.start();
  const bootstrap = vi.fn<typeof never>(failing);
  await expect(server.run(server.client({ bootstrap }).connect({ timeoutMs: 5_000 }))).rejects.toThrow("the registry is down");
  expect(bootstrap.mock.calls.length).toBeLessThanOrEqual(5);
});

test("the time of the lookup counts toward the timeout", async () => {
  await using server = await ScriptedKafka.start();
  const { clock, network } = server.host;
  network.setFault({ stalled: true }, "kafka");
  const bootstrap = () => new Promise<string[]>((resolve) => clock.after(1_500, () => resolve(["kafka:9092"])));
  const startedMs = clock.monotonicMs();
  await expect(server.run(server.client({ bootstrap, protocol: "kafka" }).connect({ timeoutMs: 2_000 }))).rejects.toThrow("2000 ms");
  expect(clock.monotonicMs() - startedMs).toBe(2_000);
});

test("an empty first list is an OptionError, and closing ends a lookup that hangs", async () => {
  await using server = await ScriptedKafka.start();
  await expect(server.run(server.client({ bootstrap: () => [] }).connect())).rejects.toMatchObject({ option: "bootstrap" });
  const ottla = server.client({ bootstrap: never });
  await expect(server.run(Promise.all([ottla.connect(), ottla.close()]))).rejects.toMatchObject({ name: "ClosedError" });
});

test("unencrypted credentials are reported for addresses that were looked up", async () => {
  await using server = await ScriptedKafka.start();
  server.mechanisms = ["OAUTHBEARER"];
  await server.run(server.client({ bootstrap: () => ["kafka:9092"], token: "abc" }).connect());
  expect(server.logged).toEqual([expect.stringContaining("sent unencrypted")]);
});
