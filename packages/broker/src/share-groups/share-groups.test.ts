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
      const { answer } = await client.call("shareFetch", { group, memberId: "one", maxWaitMs: 0, maxRecords: 1, maxBytes: 0, partitions });
      return answer.case === "shareFetch" ? answer.value.partitions[0]?.taken : answer;
    };
    const sizes = (): number[] => Array.from(broker.inspect().shareGroups.all(), ({ size }) => size);
    for (let count = 0; count < GROUPS; count++) await take(`group-${count}`);
    expect(sizes()).toHaveLength(GROUPS);
    // A group looks ahead by 256 KiB.
    expect(Math.max(...sizes())).toBeLessThanOrEqual(8);

    // The members say nothing more: their locks end after half a minute, and the groups are idle after a whole one.
    await host.clock.advance(61_000);
    expect(sizes()).toEqual([]);
    expect(await take("group-0")).toMatchObject([{ firstOffset: 0, deliveries: 2 }]);
  },
);
