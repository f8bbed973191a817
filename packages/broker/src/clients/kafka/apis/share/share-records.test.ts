import { groupConfigRecord } from "@ottla/metadata";
import { errorName, kafka, pb, type Uuid, uuidToBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { KafkaClient, type KafkaRig, kafkaRig } from "../kafka-client.test.kit.ts";

const { shareAcknowledge, shareFetch } = kafka.apis;
const [GAP, ACCEPT, RELEASE, REJECT, RENEW] = [0, 1, 2, 3, 4];

type Batches = readonly { firstOffset: number; lastOffset: number; acknowledgeTypes: number[] }[];

/** A member of a share group that works with the records of one partition. */
class Member {
  readonly client: KafkaClient;
  readonly #topicId: Uuid;
  readonly #id: string;
  epoch = 0;

  constructor({ topicId }: KafkaRig, client: KafkaClient, id: string) {
    this.#topicId = topicId;
    this.#id = id;
    this.client = client;
  }

  /** Fetches, and names the partition only in the first request. */
  async fetch(maxRecords: number, acknowledgementBatches: Batches = [], more: { isRenewAck?: boolean; maxWaitMs?: number } = {}) {
    const named = this.epoch === 0 || acknowledgementBatches.length > 0;
    const answer = await this.client.ask(shareFetch, 2, {
      ...{ groupId: "workers", memberId: this.#id, shareSessionEpoch: this.epoch++, maxWaitMs: 0, minBytes: 1 },
      ...{ maxRecords, batchSize: maxRecords, forgottenTopicsData: [], ...more },
      topics: named ? [{ topicId: this.#topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }] : [],
    });
    const row = answer.responses[0]?.partitions[0];
    return {
      error: errorName(answer.errorCode),
      taken: (row?.acquiredRecords ?? []).map(({ firstOffset, lastOffset, deliveryCount }) => [firstOffset, lastOffset, deliveryCount]),
      failed: row && errorName(row.errorCode),
      acknowledged: row && errorName(row.acknowledgeErrorCode),
    };
  }

  async acknowledge(acknowledgementBatches: Batches, epoch = this.epoch++) {
    const topics = [{ topicId: this.#topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }];
    const body = { groupId: "workers", memberId: this.#id, shareSessionEpoch: epoch, isRenewAck: false, topics };
    const { errorCode, responses } = await this.client.ask(shareAcknowledge, 2, body);
    return errorName(errorCode === 0 ? (responses[0]?.partitions[0]?.errorCode ?? -1) : errorCode);
  }
}

async function workers(...ids: string[]): Promise<{ rig: KafkaRig; members: Member[] }> {
  const rig = await kafkaRig({ batches: 10, config: { groupShareMaxShareSessions: 2 } });
  const members: Member[] = [];
  for (const id of ids) members.push(new Member(rig, await KafkaClient.connect(rig), id));
  return { rig, members };
}

const all = (firstOffset: number, lastOffset: number, type: number): Batches => [{ firstOffset, lastOffset, acknowledgeTypes: [type] }];

test("members get different records, and acknowledge them alone or with the next fetch", { tags: "slow" }, async () => {
  const { members } = await workers("one", "two");
  const [one, two] = members as [Member, Member];
  expect(await one.fetch(3)).toMatchObject({ error: "NONE", taken: [[0, 2, 1]] });
  expect(await two.fetch(3)).toMatchObject({ taken: [[3, 5, 1]] });
  expect(await one.fetch(1, all(0, 2, ACCEPT))).toMatchObject({ acknowledged: "NONE", taken: [[6, 6, 1]] });
  expect(await one.acknowledge(all(3, 3, ACCEPT))).toBe("INVALID_RECORD_STATE");
  expect(await one.acknowledge(all(6, 6, ACCEPT))).toBe("NONE");
});

test("each record of a batch may have its own outcome", async () => {
  const { members } = await workers("one");
  const [one] = members as [Member];
  await one.fetch(5);
  expect(await one.acknowledge([{ firstOffset: 0, lastOffset: 4, acknowledgeTypes: [ACCEPT, RELEASE, RELEASE, REJECT, GAP] }])).toBe(
    "NONE",
  );
  expect((await one.fetch(9)).taken).toEqual([
    [1, 2, 2],
    [5, 9, 1],
  ]);
});

test("a ShareFetch renews locks only with isRenewAck, and then returns no new records", async () => {
  const { rig, members } = await workers("one");
  const [one] = members as [Member];
  await one.fetch(1);
  expect(await one.fetch(1, all(0, 0, RENEW))).toMatchObject({ acknowledged: "INVALID_REQUEST", taken: [[1, 1, 1]] });
  await rig.host.clock.advance(20_000);
  expect(await one.fetch(1, all(0, 0, RENEW), { isRenewAck: true })).toMatchObject({ acknowledged: "NONE", taken: [] });
  await rig.host.clock.advance(20_000);
  expect(await one.acknowledge(all(0, 0, ACCEPT))).toBe("NONE");
  expect(await one.acknowledge(all(1, 1, ACCEPT))).toBe("INVALID_RECORD_STATE");
});

test("acknowledgements that overlap, or are of an unknown type, are refused", async () => {
  const { members } = await workers("one");
  const [one] = members as [Member];
  await one.fetch(3);
  expect(await one.acknowledge([...all(0, 1, ACCEPT), ...all(1, 2, ACCEPT)])).toBe("INVALID_REQUEST");
  expect(await one.acknowledge([{ firstOffset: 0, lastOffset: 2, acknowledgeTypes: [ACCEPT, ACCEPT] }])).toBe("INVALID_REQUEST");
  expect(await one.acknowledge(all(0, 2, 9))).toBe("INVALID_REQUEST");
  expect(await one.acknowledge(all(0, 2, ACCEPT))).toBe("NONE");
});

test("a request with the wrong share session epoch is rejected, and epoch 0 starts a new session", async () => {
  const { members } = await workers("one");
  const [one] = members as [Member];
  expect(await one.acknowledge(all(0, 0, ACCEPT), 1)).toBe("SHARE_SESSION_NOT_FOUND");
  expect(await one.acknowledge(all(0, 0, ACCEPT), 0)).toBe("INVALID_SHARE_SESSION_EPOCH");
  await one.fetch(1);
  one.epoch = 5;
  expect((await one.fetch(1)).error).toBe("INVALID_SHARE_SESSION_EPOCH");
  one.epoch = 0;
  expect((await one.fetch(1, all(0, 0, ACCEPT))).error).toBe("INVALID_REQUEST");
  one.epoch = 0;
  expect((await one.fetch(1)).taken).toEqual([[1, 1, 1]]);
});

test("a member for whom there is no session is refused only after its wait, because it asks again at once", async () => {
  const { rig, members } = await workers("one", "two", "three");
  const [one, two, three] = members as [Member, Member, Member];
  await one.fetch(2);
  await two.fetch(2);
  const beganMs = rig.host.clock.monotonicMs();
  expect((await three.fetch(9, [], { maxWaitMs: 500 })).error).toBe("SHARE_SESSION_LIMIT_REACHED");
  expect(rig.host.clock.monotonicMs() - beganMs).toBeGreaterThanOrEqual(500);
});

test(
  "a ShareFetch for a deleted topic fails only after its maximum wait, because clients retry until their next heartbeat",
  { tags: "slow" },
  async () => {
    const { rig, members } = await workers("one");
    const [one] = members as [Member];
    await one.fetch(2);
    rig.controller.deleteTopic(rig.topicId);
    await rig.host.clock.advance(50);
    const beganMs = rig.host.clock.monotonicMs();
    expect((await one.fetch(9, [], { maxWaitMs: 400 })).failed).toBe("UNKNOWN_TOPIC_ID");
    expect(rig.host.clock.monotonicMs() - beganMs).toBeGreaterThanOrEqual(400);
  },
);

test("a member's records are released when it closes its share session or disconnects", async () => {
  const { rig, members } = await workers("one", "two", "three");
  const [one, two, three] = members as [Member, Member, Member];
  await one.fetch(2);
  await two.fetch(2);
  expect((await three.fetch(9)).error).toBe("SHARE_SESSION_LIMIT_REACHED");
  expect(await one.acknowledge(all(0, 0, ACCEPT), -1)).toBe("NONE");
  two.client.close();
  await rig.host.clock.advance(10);
  three.epoch = 0;
  expect((await three.fetch(9)).taken).toEqual([
    [1, 3, 2],
    [4, 9, 1],
  ]);
});

test("a renewal that the group forbids is INVALID_RECORD_STATE, and leaves the record with its member", async () => {
  const { rig, members } = await workers("one");
  const [one] = members as [Member];
  rig.controller.commit({ case: "config", value: groupConfigRecord("workers", "share.renew.acknowledge.enable", "false") });
  await one.fetch(1);
  expect(await one.fetch(1, all(0, 0, RENEW), { isRenewAck: true })).toMatchObject({ acknowledged: "INVALID_RECORD_STATE" });
  expect(await one.acknowledge(all(0, 0, ACCEPT))).toBe("NONE");
});

test("late acknowledgements are ignored below the start offset only, and only for Kafka's clients", async () => {
  const { rig, members } = await workers("one");
  const [one] = members as [Member];
  await one.fetch(5);
  await one.acknowledge([...all(0, 1, ACCEPT), ...all(4, 4, ACCEPT)]);
  expect(await one.acknowledge(all(0, 1, RELEASE))).toBe("NONE");
  expect(await one.acknowledge(all(4, 4, ACCEPT))).toBe("INVALID_RECORD_STATE");
  expect(await one.acknowledge(all(1, 2, RELEASE))).toBe("NONE");
  expect((await one.fetch(9)).taken).toContainEqual([2, 2, 2]);

  const outcomes = [
    {
      firstOffset: 0,
      lastOffset: 0,
      kind: pb.ShareOutcome_Kind.RENEW,
      pauseMs: 0,
      untouched: false,
      deliveries: undefined,
      lockId: undefined,
      deadLettered: undefined,
    },
  ];
  const partitions = [{ topicId: uuidToBytes(rig.topicId), partition: 0, outcomes }];
  const { answer } = await rig.client().call("shareAcknowledge", {
    group: "workers",
    memberId: "one",
    partitions,
    leaves: false,
    keepsAll: false,
    releasesUnstarted: false,
    started: [],
  });
  expect(answer.case === "shareAcknowledge" && answer.value.partitions.map(({ errorCode }) => errorName(errorCode))).toEqual([
    "INVALID_RECORD_STATE",
  ]);
});
