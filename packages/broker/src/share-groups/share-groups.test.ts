import { type Logger, silentLogger } from "@ottla/host";
import { uuidToBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { kafkaRig } from "../clients/kafka/apis/kafka-client.test.kit.ts";

const GROUPS = 1_000;

test(
  "a thousand groups keep only the beginning of a partition's backlog in memory, and nothing once they are idle",
  { tags: "slow" },
  async () => {
    const rig = await kafkaRig({ batches: 100, valueBytes: 32 * 1024 });
    const { broker, host, topicId } = rig;
    const client = rig.client();
    const partitions = [{ topicId: uuidToBytes(topicId), partition: 0 }];
    const take = async (group: string): Promise<unknown> => {
      const { answer } = await client.call("shareFetch", {
        group,
        memberId: "one",
        maxWaitMs: 0,
        deliveryLimit: undefined,
        fetchId: 0,
        lostFetchIds: [],
        maxRecords: 1,
        maxBytes: 0,
        partitions,
      });
      return answer.case === "shareFetch" ? answer.value.partitions[0]?.taken : answer;
    };
    const sizes = (): number[] => Array.from(broker.inspect().shareGroups.all(), ({ jobs }) => jobs.size);
    for (let count = 0; count < GROUPS; count++) await take(`group-${count}`);
    expect(sizes()).toHaveLength(GROUPS);
    // A group looks ahead by 256 KiB.
    expect(Math.max(...sizes())).toBeLessThanOrEqual(8);

    // The members send no more requests. Their locks expire after half a minute, and the groups are evicted after a minute.
    await host.clock.advance(61_000);
    expect(sizes()).toEqual([]);
    expect(await take("group-0")).toMatchObject([{ firstOffset: 0, deliveries: 2 }]);
  },
);

test("records that reach the delivery limit without a dead-letter topic are all counted, and logged once a minute", async () => {
  const warnings: unknown[] = [];
  const logger: Logger = { ...silentLogger, warn: (_, message) => void warnings.push(message), child: () => logger };
  const config = { groupShareDeliveryCountLimit: 2, groupShareRecordLockDurationMs: 1_000 };
  const { broker, host, topicId, client } = await kafkaRig({ batches: 3, logger, config });
  const worker = client();
  const partitions = [{ topicId: uuidToBytes(topicId), partition: 0 }];
  // The worker never acknowledges a record, so each of its locks expires.
  for (let fetches = 0; fetches < 6; fetches++) {
    await worker.call("shareFetch", {
      group: "workers",
      memberId: "one",
      maxWaitMs: 0,
      deliveryLimit: undefined,
      fetchId: 0,
      lostFetchIds: [],
      maxRecords: 1,
      maxBytes: 0,
      partitions,
    });
    await host.clock.advance(3_000);
  }
  const metric = broker.samples().find(({ name }) => name === "ottla_share_group_dropped_records_total");
  expect(metric?.values).toEqual([{ labels: { group: "workers", topic: "orders" }, value: 3 }]);
  expect(warnings).toEqual([expect.stringContaining('"workers" has dropped the record at offset 0 of partition 0 of topic "orders"')]);
});
