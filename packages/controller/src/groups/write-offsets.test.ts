import { NO_OFFSET, pb, uuidFromBytes } from "@ottla/protocol";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Decisions } from "../commands/decisions.test.kit.ts";

const places = fc.record({
  group: fc.constantFrom("g", "h"),
  topic: fc.constantFrom("t", "u"),
  partition: fc.constantFrom(0, 1, 63, 64, 129),
});
/** With null no offset is committed, which removes the one before. */
const commits = fc.array(fc.tuple(places, fc.constantFrom("", "text", "x".repeat(2000), null)), { minLength: 1, maxLength: 6 });

test(
  "each group has the offsets that it committed last, whether they are stored in blocks, or one by one as in old data",
  { tags: "slow" },
  async () => {
    const step = fc.oneof(
      { weight: 5, arbitrary: commits.map((offsets) => ({ kind: "commit" as const, offsets })) },
      { weight: 1, arbitrary: places.map((place) => ({ kind: "delete" as const, ...place })) },
      { weight: 2, arbitrary: places.map((place) => ({ kind: "old" as const, ...place })) },
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 20 }), (steps) => {
        const decisions = new Decisions();
        decisions.broker(1, 1);
        for (const name of ["t", "u"]) decisions.create({ name, partitions: 130 });
        const expected = new Map<string, string>();
        let offset = 0;
        for (const each of steps) {
          if (each.kind === "old" && !expected.has(`${each.group} ${each.topic} ${each.partition}`)) {
            const { group, topic, partition } = each;
            const value = pb.OffsetRecord.create({ group, topicId: decisions.topicId(topic), partition, offset: ++offset });
            decisions.entry((entry) => entry.write({ case: "offset", value }));
            expected.set(`${group} ${topic} ${partition}`, `${offset} `);
          }
          if (each.kind === "delete") {
            const { group, topic, partition } = each;
            const partitions = [{ topicId: decisions.topicId(topic), partition }];
            decisions.command(1, { case: "deleteOffsets", value: { group, partitions } });
            expected.delete(`${group} ${topic} ${partition}`);
          }
          if (each.kind !== "commit") continue;
          for (const group of ["g", "h"]) {
            const own = each.offsets.filter(([place]) => place.group === group);
            const offsets = own.map(([{ topic, partition }, metadata]) => {
              const place = `${group} ${topic} ${partition}`;
              if (metadata === null) {
                expected.delete(place);
                return { topicId: decisions.topicId(topic), partition, offset: NO_OFFSET, leaderEpoch: -1, metadata: "" };
              }
              expected.set(place, `${++offset} ${metadata}`);
              return { topicId: decisions.topicId(topic), partition, offset, leaderEpoch: 0, metadata };
            });
            decisions.command(1, {
              case: "commitOffsets",
              value: { member: undefined, transaction: undefined, retentionMs: 0, group, offsets },
            });
          }
        }
        const found = ["g", "h"].flatMap((group) => {
          const { reply } = decisions.command(1, { case: "fetchOffsets", value: { group, partitions: [] } });
          if (reply.case !== "fetchOffsets") throw new Error("refused");
          return reply.value.offsets.map(({ topicId, partition, offset: at, metadata }) => {
            const topic = decisions.state.topics.get(uuidFromBytes(topicId))?.name;
            return [`${group} ${topic} ${partition}`, `${at} ${metadata}`] as const;
          });
        });
        expect(found.length).toBe(expected.size);
        expect(new Map(found)).toEqual(expected);
        expect(decisions.state.offsets.count).toBe(expected.size);
      }),
      { numRuns: 100 },
    );
  },
);
