import { kafka } from "@ottla/protocol";
import { describe, expect, test } from "vitest";
import { batchOf } from "../partition/partition.test.kit.ts";
import { kafkaRig, produceOf } from "./kafka/apis/kafka-client.test.kit.ts";
import { Wire } from "./kafka/wire.test.kit.ts";

const { apiVersions, createTopics, fetch, produce } = kafka.apis;
const who = { clientSoftwareName: "test", clientSoftwareVersion: "1" };

function fetchOf(maxWaitMs: number) {
  return {
    maxWaitMs,
    minBytes: 1,
    maxBytes: 1 << 20,
    topics: [{ topic: "orders", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }],
  };
}

describe("queued.max.requests", () => {
  /** Reads take seconds. */
  async function slowRig(queuedMaxRequests: number) {
    const rig = await kafkaRig({ batches: 1, config: { queuedMaxRequests, logCacheBytes: 0 } });
    rig.host.disk.latencyMs = (operation) => (operation === "read" ? 4000 : 0);
    return rig;
  }

  /** A fetch without partitions needs a slot like any other, and is answered as soon as it has one. */
  const emptyFetch = { ...fetchOf(0), topics: [] };

  test("run at once; one more waits until one of them is done", async () => {
    const rig = await slowRig(2);
    const [first, second, other] = [await Wire.open(rig), await Wire.open(rig), await Wire.open(rig)];
    await first.ask(fetch, 11, fetchOf(0), 1);
    await first.settled();
    await other.ask(fetch, 11, emptyFetch, 1);
    await other.settled();
    expect(other.answered).toEqual([1]);
    await second.ask(fetch, 11, fetchOf(0), 1);
    await second.settled();
    await other.ask(fetch, 11, emptyFetch, 2);
    await rig.host.clock.advance(3000);
    expect([first.answered, second.answered, other.answered]).toEqual([[], [], [1]]);
    await rig.host.clock.advance(20_000);
    expect([first.answered, second.answered, other.answered]).toEqual([[1], [1], [1, 2]]);
  });

  test("count the requests of all clients, whatever their protocol", async () => {
    const rig = await slowRig(1);
    const [grpc, kafka] = [rig.client(), await Wire.open(rig)];
    await grpc.startFetch([{ topicId: rig.topicId, partition: 0, from: 0 }]);
    await kafka.settled();
    await kafka.ask(fetch, 11, emptyFetch, 1);
    await rig.host.clock.advance(3000);
    expect(kafka.answered).toEqual([]);
    await kafka.answer(1);
  });

  test("delay no request that does not read the disk, whatever its protocol", async () => {
    const rig = await slowRig(1);
    const [busy, other] = [await Wire.open(rig), await Wire.open(rig)];
    await busy.ask(fetch, 11, fetchOf(0), 1);
    await busy.settled();
    await other.ask(apiVersions, 3, who, 1);
    await other.answer(1);
    await rig.client().call("metadata", { names: [], topicIds: [], allTopics: true, allowAutoCreation: false });
    await busy.settled();
    expect(busy.answered).toEqual([]);
  });

  test("do not count what waits for records, for the controllers, or for its client", async () => {
    const rig = await kafkaRig({ config: { queuedMaxRequests: 1 } });
    rig.controller.ignored.add("createTopics");
    const [parking, creating, other] = [await Wire.open(rig), await Wire.open(rig), await Wire.open(rig)];
    const silent = await Wire.open(rig, { reads: false });
    const topics = [{ name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }];
    await parking.ask(fetch, 11, fetchOf(30_000), 1);
    await creating.ask(createTopics, 7, { topics, timeoutMs: 20_000 }, 1);
    for (let i = 0; i < 5; i++) void silent.ask(apiVersions, 3, who, i);
    await other.ask(produce, 7, produceOf([{ index: 0, records: batchOf(rig.host, { value: "x" }) }]), 1);
    await other.ask(fetch, 11, emptyFetch, 2);
    await rig.host.clock.advance(1000);
    expect([creating.answered, other.answered]).toEqual([[], [1, 2]]);
  });

  test("slots are freed when clients disconnect while their requests are queued", async () => {
    const rig = await slowRig(1);
    const [busy, gone, other] = [await Wire.open(rig), await Wire.open(rig), await Wire.open(rig)];
    await busy.ask(fetch, 11, fetchOf(0), 1);
    await busy.settled();
    await gone.ask(fetch, 11, emptyFetch, 1);
    await gone.settled();
    gone.close();
    await rig.host.clock.advance(20_000);
    expect(busy.answered).toEqual([1]);
    await other.ask(fetch, 11, emptyFetch, 1);
    await other.answer(1);
  });
});
