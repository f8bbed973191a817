import { Ottla } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { groupRig } from "./kafka-groups.test.kit.ts";

const fenced = { error: "FENCED_INSTANCE_ID" };

/** A consumer that has taken one record, and a second member that joins after `idleMs` without a reader, or during the loop. */
async function twoMembers({ idleMs = 0, instanceId = "a" } = {}) {
  const rig = await groupRig();
  const { clock } = rig;
  const options = { sessionTimeoutMs: 6_000, rebalanceTimeoutMs: 20_000, assignor: "range" } as const;
  await rig.send();
  const warnings: string[] = [];
  const logger = { ...silentLogger, error: (_: unknown, message: string) => void warnings.push(message) };
  const ottla = new Ottla({ bootstrap: "node-1:9092", protocol: "kafka", host: rig.machine("first"), logger });
  const first = ottla.consumer({ ...options, instanceId: "a", group: "g", topics: ["t"], autoCommit: false });
  const loop = () => first[Symbol.asyncIterator]();
  const records = loop();
  await clock.run(records.next());
  const endLoop = () => clock.run(Promise.resolve(records.return?.()));
  if (idleMs > 0) await endLoop().then(() => clock.advance(idleMs));
  const second = rig.start({ ...options, instanceId });
  await clock.advance(5_000);
  const producer = ottla.producer({ transactionalId: "first" });
  return {
    ...rig,
    first,
    second,
    warnings,
    records,
    loop,
    endLoop,
    transact: () => producer.transaction((tx) => tx.commitOffsets(first)),
    async [Symbol.asyncDispose]() {
      await clock.run(ottla.close());
      await rig[Symbol.asyncDispose]();
    },
  };
}

test("a static member that was replaced while it was busy fails at its next record", async () => {
  await using rig = await twoMembers();
  await expect(rig.clock.run(rig.records.next())).rejects.toMatchObject(fenced);
  expect(rig.second.events).toEqual(["got 4"]);
});

test("a replaced member that seeks back after a failed transaction does not fence its successor", async () => {
  await using rig = await twoMembers();
  await expect(rig.clock.run(rig.transact())).rejects.toMatchObject(fenced);
  await expect(rig.clock.run(rig.first.seekAll("beginning"))).rejects.toMatchObject(fenced);
  await rig.clock.advance(5_000);
  expect(rig.second.events).toEqual(["got 4"]);
});

test.each([0, 45_000])("no call of a replaced member fences its successor, after %i ms without a reader", async (idleMs) => {
  await using rig = await twoMembers({ idleMs });
  await rig.endLoop();
  for (const call of [() => rig.first.commit(), () => rig.first.lag(), rig.transact, () => rig.loop().next()])
    await expect(rig.clock.run<unknown>(call())).rejects.toMatchObject(fenced);
  await rig.clock.advance(5_000);
  expect(rig.second.events).toEqual(["got 4"]);
});

test.each(["reads", "seeks"])("a replaced member joins again if it %s after its loop has failed", async (way) => {
  await using rig = await twoMembers();
  await expect(rig.clock.run(rig.records.next())).rejects.toMatchObject(fenced);
  await rig.clock.run(rig.second.close());
  await (way === "seeks" ? rig.clock.run(rig.first.seekAll("beginning")) : rig.send());
  expect(await rig.clock.run(rig.loop().next())).toMatchObject({ done: false });
});

test("a member that has left for lack of a reader cannot commit its records in a transaction", async () => {
  await using rig = await twoMembers({ idleMs: 45_000, instanceId: "b" });
  await expect(rig.clock.run(rig.transact())).rejects.toMatchObject({ error: "UNKNOWN_MEMBER_ID" });
  await rig.send();
  await rig.clock.run(rig.first.seekAll("beginning"));
  await rig.clock.run(rig.transact());
});

test("a transaction warns if a rebalance has taken records that were delivered and not committed", async () => {
  await using rig = await twoMembers({ idleMs: 1, instanceId: "b" });
  await rig.clock.run(rig.transact());
  expect(rig.warnings).toContainEqual(expect.stringContaining("tx.commitOffsets(consumer) leaves out"));
});
