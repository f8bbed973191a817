// Kafka 3 forgets a producer's pending offsets when any TxnOffsetCommit of that producer fails, even one that the client no longer waits
// for.
import { setTimeout as sleep } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { kafka } from "@ottla/protocol";
import { afterAll, expect, test } from "vitest";
import { actOnBroker, hasOwnBrokers, NO_OWN_BROKERS } from "./rig/brokers.ts";
import { bootstrap, createTopic, uniqueName } from "./rig/cluster.ts";
import { type InterceptedRequest, interceptingHost } from "./rig/intercept.ts";

const { endTxn, txnOffsetCommit } = kafka.apis;
/** Half of Kafka's `offsets.commit.timeout.ms`. */
const HALF_A_COMMIT_TIMEOUT_MS = 2_500;

const direct = new Ottla({ bootstrap, protocol: "kafka", logger: false });
afterAll(() => direct.close());

async function valuesOf(topic: string): Promise<string[]> {
  const values: string[] = [];
  await using consumer = direct.consumer({ assign: [topic], until: "end" });
  for await (const { value } of consumer) values.push(String(value));
  return values;
}

test("a TxnOffsetCommit that arrives late, during the next transaction, does not duplicate that transaction's results", async () => {
  const [input, output, group] = [await createTopic("late-in"), await createTopic("late-out"), uniqueName("late")];
  let late: InterceptedRequest | null = null;
  let isSecond = false;
  await using host = interceptingHost(async (request) => {
    if (request.apiKey === txnOffsetCommit.key && late === null) (late = request).cutOff();
    if (request.apiKey === endTxn.key && isSecond) {
      isSecond = false;
      await late?.deliverLate();
    }
  });
  await using ottla = new Ottla({ bootstrap, protocol: "kafka", logger: false, host });
  const copy = async (values: readonly string[]): Promise<void> => {
    await using consumer = ottla.consumer({ group, topics: [input], groupProtocol: "classic" });
    consumer
      .runExactlyOnce({
        async eachRecord({ value }, tx) {
          await tx.send(output, { value });
          isSecond = String(value) === "b";
        },
      })
      .catch(() => {}); // the results show it
    for (const value of values) {
      await direct.producer().send(input, { value });
      await expect.poll(() => valuesOf(output)).toContain(value);
    }
  };
  await copy(["a", "b"]);
  await copy(["c"]);
  expect(await valuesOf(output)).toEqual(["a", "b", "c"]);
});

test.each([
  ["leader", "cooperative-sticky"],
  ["follower", "cooperative-sticky"],
  ["follower", "range"],
] as const)("no offset is lost if the %s of a group with %s dies right after a late TxnOffsetCommit", async (role, assignor) => {
  const [topic, other, group] = [await createTopic("dies"), await createTopic("other"), uniqueName("dies")];
  const options = { group, groupProtocol: "classic", assignor } as const;
  await using leader = direct.consumer({ ...options, topics: [other] });
  if (role === "follower") await leader.assignment();
  let late: InterceptedRequest | null = null;
  let [isSecond, isDead] = [false, false];
  await using host = interceptingHost(async (request) => {
    if (isDead) return request.cutOff();
    if (request.apiKey === txnOffsetCommit.key && late === null) (late = request).cutOff();
    if (request.apiKey !== endTxn.key || !isSecond) return;
    await late?.deliverLate();
    [isSecond, isDead] = [false, true];
  });
  await using ottla = new Ottla({ bootstrap, protocol: "kafka", logger: false, host });
  await using consumer = ottla.consumer({ ...options, topics: [topic] });
  using _ = { [Symbol.dispose]: () => void (isDead = false) };
  consumer.runExactlyOnce({ eachRecord: ({ offset }) => void (isSecond = offset === 1) }).catch(() => {}); // the offsets show it
  for (const offset of [1, 2]) {
    await direct.producer().send(topic, { value: "a" });
    const committed = () => direct.admin().fetchGroupOffsets(group, [{ topic, partition: 0 }]);
    await expect.poll(committed, { timeout: 30_000 }).toMatchObject([{ offset }]);
  }
});

test("a transaction keeps its offsets if a request times out while its retry waits for replicas", async ({ skip }) => {
  skip(!hasOwnBrokers, NO_OWN_BROKERS);
  const [topic, group] = [await createTopic("overlap"), uniqueName("overlap")];
  await direct.producer().sendAll(topic, [{ value: "a" }, { value: "b" }]);
  let followers: number[] = [];
  let first: InterceptedRequest | null = null;
  const thaw = (): Promise<unknown> => Promise.all(followers.map((nodeId) => actOnBroker("thaw", nodeId)));
  let thawed: Promise<unknown> | null = null;
  await using host = interceptingHost(async (request) => {
    if (request.apiKey !== txnOffsetCommit.key || followers.length === 0 || thawed !== null) return;
    if (first === null) return (first = request).cutOff();
    // Without a quorum of controllers, the frozen brokers stay in the ISR.
    for (const nodeId of followers) await actOnBroker("freeze", nodeId);
    thawed = first.deliverLate().then(thaw, thaw);
    await sleep(HALF_A_COMMIT_TIMEOUT_MS);
  });
  await using ottla = new Ottla({ bootstrap, protocol: "kafka", logger: false, host });
  await using consumer = ottla.consumer({ group, assign: [topic], offsetReset: "earliest", autoCommit: false });
  for await (const { offset } of consumer) if (offset === 1) break;
  await ottla.producer({ transactionalId: group }).transaction(async (tx) => {
    // After this commit the group's coordinator no longer needs to ask the transaction's coordinator, which may be frozen.
    await tx.commitOffsets(consumer, [{ topic, partition: 0, offset: 1 }]);
    const coordinator = await coordinatorOf(group);
    followers = [1, 2, 3].filter((nodeId) => nodeId !== coordinator);
    await tx.commitOffsets(consumer);
    await thawed;
  });
  await expect.poll(() => consumer.committed(), { timeout: 15_000 }).toMatchObject([{ offset: 2 }]);
});

async function coordinatorOf(group: string): Promise<number | undefined> {
  const [offsets] = await direct.admin().describeTopics(["__consumer_offsets"]);
  const javaHash = Buffer.from(group).reduce((hash, byte) => (Math.imul(hash, 31) + byte) | 0, 0);
  return offsets?.partitions[Math.abs(javaHash) % offsets.partitions.length]?.leader;
}
