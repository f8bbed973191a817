import assert from "node:assert";
import { groupConfigRecord } from "@ottla/metadata";
import { errorName, kafka, pb, type Uuid, uuidToBytes } from "@ottla/protocol";
import { expect, onTestFinished, test, vi } from "vitest";
import { KafkaClient, kafkaRig } from "../clients/kafka/apis/kafka-client.test.kit.ts";
import { DownloadPendingError } from "../partition/reading/download-errors.ts";
import { ShareRecordReader } from "./reading/record-reading.ts";

test("unfinished records that were deleted before the leader loaded the group's progress count as finished", async () => {
  const { controller, kafkaClient, topicId } = await kafkaRig({ batches: 10 });
  const topics = [{ name: "orders", partitions: [{ partitionIndex: 0, offset: 5 }] }];
  await kafkaClient.ask(kafka.apis.deleteRecords, 1, { topics, timeoutMs: 1000 });
  const place = { group: "workers", topicId: uuidToBytes(topicId), partition: 0 };
  const unfinished = { starts: [2, 6], lengths: [2, 1], deliveries: [1, 1], notBeforeMs: [], pausedUntilMs: [], pauseMs: [], states: [] };
  controller.shareProgress = {
    progress: { ...place, end: 8, reset: 0, leaderEpoch: controller.brokerEpoch, write: 1, origin: undefined },
    blocks: [{ ...place, block: 0, ...unfinished }],
  };
  const { responses } = await kafkaClient.ask(kafka.apis.shareFetch, 1, {
    ...{ groupId: "workers", memberId: "one", shareSessionEpoch: 0, maxWaitMs: 0, minBytes: 1, maxRecords: 9, batchSize: 9 },
    topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }],
    forgottenTopicsData: [],
  });
  expect(responses[0]?.partitions[0]?.acquiredRecords.map(({ firstOffset, lastOffset }) => [firstOffset, lastOffset])).toEqual([
    [6, 6],
    [8, 9],
  ]);
  const written = controller.commands.flatMap(({ command }) => (command.case === "writeShareProgress" ? command.value.changes : []));
  expect(written.at(-1)?.blocks).toMatchObject([{ block: 0, starts: [6] }]);
});

const fetchOf = (topicId: Uuid, memberId: string, maxRecords: number) => ({
  ...{ groupId: "workers", memberId, shareSessionEpoch: 0, maxWaitMs: 0, minBytes: 1, maxRecords, batchSize: maxRecords },
  topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }],
  forgottenTopicsData: [],
});

const acceptanceOf = (topicId: Uuid, memberId: string, epoch: number, type = 1) => {
  const acknowledgementBatches = [{ firstOffset: 2, lastOffset: 2, acknowledgeTypes: [type] }];
  const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }];
  return { groupId: "workers", memberId, shareSessionEpoch: epoch, isRenewAck: type === 4, topics };
};

test("deleted records do not block others, and a member can still accept a deleted record that it holds", { tags: "slow" }, async () => {
  const { controller, kafkaClient, topicId } = await kafkaRig({ batches: 10 });
  const place = { group: "workers", topicId: uuidToBytes(topicId), partition: 0 };
  controller.shareProgress = {
    progress: { ...place, end: 8, reset: 0, leaderEpoch: controller.brokerEpoch, write: 1, origin: undefined },
    blocks: [
      {
        ...place,
        block: 0,
        starts: [2, 6],
        lengths: [2, 1],
        deliveries: [1, 1],
        notBeforeMs: [],
        pausedUntilMs: [],
        pauseMs: [],
        states: [],
      },
    ],
  };
  await kafkaClient.ask(kafka.apis.shareFetch, 1, fetchOf(topicId, "one", 1));
  const topics = [{ name: "orders", partitions: [{ partitionIndex: 0, offset: 5 }] }];
  await kafkaClient.ask(kafka.apis.deleteRecords, 1, { topics, timeoutMs: 1000 });
  const { responses } = await kafkaClient.ask(kafka.apis.shareFetch, 1, fetchOf(topicId, "two", 9));
  expect(responses[0]?.partitions[0]?.acquiredRecords.map(({ firstOffset, lastOffset }) => [firstOffset, lastOffset])).toEqual([
    [6, 6],
    [8, 9],
  ]);
  const acknowledged = await kafkaClient.ask(kafka.apis.shareAcknowledge, 2, acceptanceOf(topicId, "one", 1));
  expect(acknowledged.responses[0]?.partitions[0]?.errorCode).toBe(0);
});

test("a request that releases a record and accepts it too is rejected, and the member keeps its lock", async () => {
  const rig = await kafkaRig({ batches: 1 });
  const client = rig.client();
  const member = { group: "workers", memberId: "one" };
  const place = { topicId: uuidToBytes(rig.topicId), partition: 0 };
  await client.call("shareFetch", {
    ...member,
    maxWaitMs: 0,
    deliveryLimit: undefined,
    fetchId: 0,
    lostFetchIds: [],
    maxRecords: 1,
    maxBytes: 0,
    partitions: [place],
  });
  const acknowledge = async (...kinds: pb.ShareOutcome_Kind[]): Promise<unknown> => {
    const outcomes = kinds.map((kind) => pb.ShareOutcome.create({ firstOffset: 0, lastOffset: 0, kind }));
    const { answer } = await client.call(
      "shareAcknowledge",
      pb.ShareAcknowledgeCall.create({ ...member, partitions: [{ ...place, outcomes }] }),
    );
    return answer.case === "shareAcknowledge" ? answer.value.partitions.map(({ errorCode }) => errorName(errorCode)) : answer;
  };
  const { ACCEPT, RELEASE, RENEW } = pb.ShareOutcome_Kind;
  expect(await acknowledge(RELEASE, ACCEPT)).toEqual(["INVALID_RECORD_STATE"]);
  expect(await acknowledge(RENEW, ACCEPT)).toEqual([]);
});

test("a record whose lock was renewed is not redelivered while its acceptance is being written to the controllers", async () => {
  const rig = await kafkaRig({ batches: 3 });
  const { controller, host, kafkaClient, topicId } = rig;
  await kafkaClient.ask(kafka.apis.shareFetch, 1, fetchOf(topicId, "one", 3));
  const done = [0, 1].map((firstOffset) => ({ firstOffset, lastOffset: firstOffset, acknowledgeTypes: [1] }));
  const request = acceptanceOf(topicId, "one", 1);
  const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: done }] }];
  await kafkaClient.ask(kafka.apis.shareAcknowledge, 2, { ...request, topics });
  for (let epoch = 2; epoch < 5; epoch++) {
    await host.clock.advance(21_000);
    await kafkaClient.ask(kafka.apis.shareAcknowledge, 2, acceptanceOf(topicId, "one", epoch, 4));
  }
  controller.deaf = true;
  await kafkaClient.send(kafka.apis.shareAcknowledge, 2, acceptanceOf(topicId, "one", 5));
  await host.clock.advance(500);
  controller.deaf = false;
  const { responses } = await (await KafkaClient.connect(rig)).ask(kafka.apis.shareFetch, 1, fetchOf(topicId, "two", 9));
  expect(responses.flatMap(({ partitions }) => partitions.flatMap(({ acquiredRecords }) => acquiredRecords))).toEqual([]);
});

test.each([
  ["true", 0],
  ["false", 1],
])("with share.renew.acknowledge.enable=%s, another member gets %i records of a member that renews its locks", async (enable, count) => {
  const rig = await kafkaRig({ batches: 1 });
  const { controller, host, kafkaClient, topicId } = rig;
  controller.commit({ case: "config", value: groupConfigRecord("workers", "share.renew.acknowledge.enable", enable) });
  await kafkaClient.ask(kafka.apis.shareFetch, 1, fetchOf(topicId, "one", 1));
  await host.clock.advance(20_000);
  await rig.client().call("shareAcknowledge", {
    group: "workers",
    memberId: "one",
    partitions: [],
    leaves: false,
    keepsAll: true,
    releasesUnstarted: false,
    started: [],
  });
  await host.clock.advance(15_000);
  const { responses } = await kafkaClient.ask(kafka.apis.shareFetch, 1, fetchOf(topicId, "two", 1));
  expect(responses.flatMap(({ partitions }) => partitions.flatMap(({ acquiredRecords }) => acquiredRecords))).toHaveLength(count);
});

test("the controllers have stored a retry pause by the time its release is confirmed", async () => {
  const rig = await kafkaRig({ batches: 1 });
  const { controller, kafkaClient, topicId } = rig;
  await kafkaClient.ask(kafka.apis.shareFetch, 1, fetchOf(topicId, "one", 1));
  const outcomes = [
    {
      firstOffset: 0,
      lastOffset: 0,
      kind: pb.ShareOutcome_Kind.RELEASE,
      pauseMs: 2 ** 32 - 1,
      untouched: true,
      deliveries: undefined,
      lockId: undefined,
      deadLettered: undefined,
    },
  ];
  const partitions = [{ topicId: uuidToBytes(topicId), partition: 0, outcomes }];
  await rig.client().call("shareAcknowledge", {
    group: "workers",
    memberId: "one",
    partitions,
    leaves: false,
    keepsAll: false,
    releasesUnstarted: false,
    started: [],
  });
  const written = controller.commands.flatMap(({ command }) => (command.case === "writeShareProgress" ? command.value.changes : []));
  expect(written.at(-1)?.blocks.map(({ pausedUntilMs }) => pausedUntilMs.length)).toEqual([1]);
});

test("a fetch that needs a download waits for it, even while another fetch scans for the same records", async () => {
  const { broker, host, kafkaClient, topicId } = await kafkaRig({ batches: 1 });
  const download = new DownloadPendingError("orders", 0, { ended: new Promise(() => {}), startedMs: 0 });
  const scan = vi.spyOn(ShareRecordReader.prototype, "find").mockRejectedValue(download);
  onTestFinished(() => scan.mockRestore());
  await kafkaClient.ask(kafka.apis.shareFetch, 1, fetchOf(topicId, "one", 1));
  const [partition] = broker.inspect().shareGroups.all();
  assert(partition !== undefined);
  // A fetch retries immediately while `mayHaveRecords` is true. Two fetches that did so in turns would block the event loop for ever.
  const mayHaveRecords = [partition.mayHaveRecords];
  scan.mockImplementation(async () => {
    mayHaveRecords.push(partition.mayHaveRecords);
    throw download;
  });
  await host.clock.run(partition.acquire("two", { maxRecords: 1, maxBytes: 1024, maxSentBytes: 1024, fetchedBefore: 0 }, () => false));
  expect(mayHaveRecords).toEqual([false, false]);
});
