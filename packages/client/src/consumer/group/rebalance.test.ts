import * as fc from "fast-check";
import { expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { fill, numbers } from "../consumer.test.kit.ts";
import { committed, member, type TestMember } from "./group.test.kit.ts";

const PARTITIONS = 3;
const RECORDS = 60;

test("each record is processed once and in order while members come and go, leaders move and streams break", { tags: "slow" }, async () => {
  const change = fc.record({
    afterMs: fc.integer({ min: 0, max: 600 }),
    kind: fc.constantFrom("join", "join", "close", "move", "break", "extend"),
    workMs: fc.constantFrom(0, 5, 40),
  });
  await fc.assert(
    fc.property(fc.integer(), fc.array(change, { maxLength: 8 }), async (seed, changes) => {
      await using cluster = await FakeCluster.start({ brokers: 2, seed });
      cluster.addTopic("t", PARTITIONS);
      for (let partition = 0; partition < PARTITIONS; partition++)
        await fill(cluster, "t", numbers(RECORDS), { partition, batchBytes: 300 });
      const members: TestMember[] = [member(cluster, { workMs: 10 })];
      const processed: string[] = [];
      const open = new Set(members);
      for (const { afterMs, kind, workMs } of changes) {
        await cluster.clock.advance(afterMs);
        const [oldest] = open;
        if (kind === "join") {
          const joined = member(cluster, { workMs });
          members.push(joined);
          open.add(joined);
        } else if (kind === "close" && oldest !== undefined && open.size > 1) {
          open.delete(oldest);
          void oldest.consumer.close();
        } else if (kind === "move") cluster.move(cluster.partition("t", workMs % PARTITIONS), 1 + (afterMs % 2));
        else if (kind === "break") for (const broker of cluster.brokers.values()) broker.breakStreams();
        else if (kind === "extend") cluster.membership.rebalance("g");
      }
      await cluster.clock.runUntil(() => members.flatMap((each) => each.processed).length >= PARTITIONS * RECORDS);
      await cluster.run(Promise.all(members.map(({ consumer }) => consumer.close())));
      for (const each of members) processed.push(...each.processed);
      const expected = numbers(PARTITIONS).flatMap((partition) => numbers(RECORDS).map((value) => `${partition}:${value}`));
      expect(processed.toSorted()).toEqual(expected.toSorted());
      for (const each of members)
        for (const partition of numbers(PARTITIONS)) {
          const offsets = each.processed.filter((label) => label.startsWith(`${partition}:`)).map((label) => Number(label.split(":")[1]));
          expect(offsets).toEqual(offsets.toSorted((one, other) => one - other));
        }
      expect(committed(cluster)).toEqual(Array.from({ length: PARTITIONS }, () => RECORDS));
      expect(members.flatMap(({ events }) => events).filter((event) => event.startsWith("lost"))).toEqual([]);
    }),
    { numRuns: 150 / Number(process.env["SWEEP_STRIDE"]) },
  );
});
