import { delay, type Host } from "@ottla/host";
import { expect, test } from "vitest";
import { TestCluster } from "../cluster/cluster.test.kit.ts";
import { DATA_DIRECTORY } from "../machine/machine.ts";
import { STORE_URL } from "./remote-scenario.ts";

// FEW_EXTENTS=1000 MANY_EXTENTS=100000 takes two minutes; --reporter verbose shows the figures.
const FEW = Number(process.env["FEW_EXTENTS"] ?? 30);
const MANY = Number(process.env["MANY_EXTENTS"] ?? 600);
const TOPIC = "clicks";
/** A batch of one such record fills an object, and so an extent. */
const value = "x".repeat(1024);
const BURST = 100;
const settings = { "remote.storage.url": STORE_URL, "remote.storage.object.bytes": 1024, "controller.log.checkpoint.records": 4 };

/** Without the cached replies to brokers, whose number rises and falls within a fixed limit. */
async function stateBytes(host: Host): Promise<number> {
  const checkpoint = await host.stores.open(`${DATA_DIRECTORY}/controller/checkpoint-a`, { create: false });
  let bytes = 0;
  for await (const [key, fact] of checkpoint.scan()) if (!Buffer.from(key).includes("/reply/")) bytes += key.length + fact.length;
  await checkpoint.close();
  return bytes;
}

/** Tiers that many extents on one node, and restarts it. */
async function measure(extents: number): Promise<{ stateBytes: number; diskOperations: number; storeRequests: number; restartMs: number }> {
  await using simulated = await TestCluster.start(1, settings);
  const { cluster, driver, ottla } = simulated;
  const machine = cluster.machine(1);
  const { requests } = driver.objectStores.shared;
  const requestCount = (): number => requests.get + requests.list + requests.put;
  const configs = { "remote.storage.enable": "true", "local.retention.bytes": "1", "retention.ms": "-1" };
  await simulated.run(() => ottla.admin().createTopic({ name: TOPIC, partitions: 1, configs }));
  const producer = ottla.producer({ lingerMs: 0, batchBytes: 1024 });
  const localStart = (): number => machine.broker?.inspect().replicas[0]?.log.startOffset ?? 0;
  for (let sent = 0; sent < extents; sent += BURST)
    await simulated.run(() =>
      producer.sendAll(
        TOPIC,
        Array.from({ length: Math.min(BURST, extents - sent) }, () => ({ value })),
      ),
    );
  await driver.clock.runUntil(() => localStart() === extents);
  expect(driver.objectStores.shared.bucket(STORE_URL).keys("logs/").length).toBeGreaterThanOrEqual(extents);
  return await simulated.run(async () => {
    await machine.stop();
    const measured = { stateBytes: await stateBytes(machine.boot()), diskOperations: 0 };
    const [beganMs, requestsBefore] = [driver.clock.monotonicMs(), requestCount()];
    machine.interrupts = () => ((measured.diskOperations += 1), false);
    await cluster.start(1);
    while (!machine.serving) await delay(driver.clock, 1);
    const restart = { ...measured, storeRequests: requestCount() - requestsBefore, restartMs: driver.clock.monotonicMs() - beganMs };
    await using consumer = ottla.consumer({ assign: [{ topic: TOPIC, offset: "beginning" }], count: 1 });
    for await (const { offset } of consumer) expect(offset).toBe(0);
    return restart;
  });
}

test(
  "the controllers' state and the work of a restart do not grow with the tiered data",
  { tags: "slow", timeout: 600_000 },
  async ({ annotate }) => {
    const [few, many] = [await measure(FEW), await measure(MANY)];
    await annotate(JSON.stringify({ [FEW]: few, [MANY]: many }));
    // The checkpoint may be a few records behind.
    expect(many.stateBytes).toBeLessThan(few.stateBytes + 500);
    expect(many.storeRequests).toBe(few.storeRequests);
    expect(many.diskOperations).toBeLessThan(2 * few.diskOperations);
  },
);
