// What happens to a source in production, besides faults that it survives without loss.
import assert from "node:assert/strict";
import { status } from "@ottla/mirror";
import type { Site, TwoClusters } from "./two-clusters.ts";

const PATIENT = { deliveryTimeoutMs: 120_000, compression: "none" } as const;
const LOGS = { topic: "logs", partition: 0 };

/** Starts the first copy of a busy topic at its retention, which is too slow to outrun the deletions at first. */
export async function copyAtRetention(both: TwoClusters): Promise<void> {
  const { source, target, random } = both;
  await source.admin.createTopic({ name: "logs", partitions: 1, configs: { "segment.bytes": "1024", "retention.bytes": "16384" } });
  await using producer = source.ottla.producer(PATIENT);
  const start = async (): Promise<number | undefined> => (await source.admin.listOffsets([{ ...LOGS, at: "earliest" }]))[0]?.offset;
  const writeUntilDeletion = async (count: number): Promise<void> => {
    const before = await start();
    for (let at = 0; at < count; at++) await producer.send("logs", { value: `${before} ${at}`.padEnd(900) });
    await both.until(async () => assert.notEqual(await start(), before));
  };
  await writeUntilDeletion(20);
  both.start(0, { bytesPerSecond: 200 });
  await both.pause(random.below(2_000));
  await writeUntilDeletion(5 + random.below(10));
  both.start();
  await both.until(async () =>
    assert.deepEqual(await target.read("logs"), await source.read("logs"), "M1: the first copy does not catch up"),
  );
  both.kill();
}

/** A producer dies in a transaction, which holds up the finish until it times out.
 * @returns the value of an order that is written behind it */
export async function hangTransaction(both: TwoClusters): Promise<string> {
  const doomed = both.route([], 1).source.ottla.producer({ transactionalId: "doomed", transactionTimeoutMs: 20_000 });
  await new Promise((resolve, reject) => {
    doomed
      .transaction(async (transaction) => {
        resolve(await transaction.send("orders", { partition: 0, value: "never committed" }));
        await new Promise(() => {});
      })
      .catch(reject);
  });
  both.kill(1);
  await using producer = both.source.ottla.producer(PATIENT);
  const value = "behind the transaction";
  await producer.send("orders", { partition: 0, value });
  await assert.rejects(both.finish([], 2_000), /Cannot finish/, "M1: the finish has not waited for an open transaction");
  return value;
}

/** The two replicas of "clicks" take turns without catching up; a single node loses what it has not synced. The mirror may miss turns. */
export async function electUncleanly(both: TwoClusters): Promise<void> {
  const { source, target, random } = both;
  const isSingle = source.cluster.machines.length === 1;
  const configs = { "unclean.leader.election.enable": "true", "min.insync.replicas": "1", "flush.policy": isSingle ? "os" : "commit" };
  await source.admin.createTopic({ name: "clicks", assignments: [isSingle ? [1] : [1, 2]], configs });
  const requireSame = async (): Promise<void> =>
    assert.deepEqual(await target.read("clicks"), await source.read("clicks"), "M1: a mirror that has diverged is not stopped");
  await sendClicks(source, "common", 1);
  await both.until(requireSame);
  if (!isSingle) source.cluster.machine(2).kill();
  const elections = 1 + random.below(3);
  for (let turn = 0; turn < elections; turn++) {
    await sendClicks(source, `turn ${turn}`, 1 + random.below(6));
    await both.pause(random.below(2_000));
    if (random.below(2) === 0) source.programMachine(0).freeze();
    else source.thaw(0);
    const leader = isSingle ? 1 : 1 + (turn % 2);
    source.cluster.machine(leader).losePower("none");
    await source.cluster.start(isSingle ? 1 : 3 - leader);
  }
  await sendClicks(source, "last", 1 + random.below(6));
  await both.heal();
  source.thaw(0);
  if (random.below(3) === 0) both.start();
  await both.until(async () => {
    const { topics } = await status(both.route(["clicks"]));
    if (topics[0]?.state === "stopped") await target.admin.deleteTopics(["clicks"]);
    assert.equal(topics[0]?.lag, 0, JSON.stringify(topics));
    await requireSame();
  });
  // Later faults must not lose more.
  await source.admin.alterConfigs([
    { resource: { topic: "clicks" }, set: { "flush.policy": "commit", "unclean.leader.election.enable": "false" } },
  ]);
  await sendClicks(source, "synced", 1);
}

async function sendClicks({ ottla }: Site, name: string, count: number): Promise<void> {
  await using producer = ottla.producer(PATIENT);
  for (let at = 0; at < count; at++) await producer.send("clicks", { value: `${name} ${at}` });
}
