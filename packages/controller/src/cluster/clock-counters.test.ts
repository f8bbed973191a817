import { expect, test } from "vitest";
import { fence } from "../brokers/fencing.ts";
import { Decisions } from "../commands/decisions.test.kit.ts";
import { unusedLeaderEpoch, unusedProducerId, unusedSchemaId } from "./clock-counters.ts";

const NOW_MS = Date.UTC(2027, 0, 1);

test.each([unusedLeaderEpoch, unusedProducerId])(
  "%o returns a value above any that a lost history may have used, and never decreases",
  (unused) => {
    const lost = unused(5, NOW_MS);
    expect(unused(5, NOW_MS + 1_000)).toBeGreaterThan(lost + 1);
    expect(unused(lost + 1, NOW_MS - 60_000)).toBe(lost + 1);
  },
);

test.each([unusedLeaderEpoch, unusedProducerId])(
  "%o ignores a wall clock that is unset, or so far ahead that the values would run out",
  (unused) => {
    expect([unused(5, 0), unused(5, Date.UTC(2300, 0, 1))]).toEqual([5, 5]);
  },
);

test("a restarted replica that takes over from a fenced leader skips epochs, and one that was in sync does not", () => {
  const decisions = new Decisions({ minInsyncReplicas: 3 });
  decisions.nowMs = NOW_MS;
  for (const nodeId of [1, 2, 3]) decisions.broker(nodeId, nodeId);
  decisions.create({ name: "t", partitions: -1, replicationFactor: -1, assignments: [{ nodes: [1, 2, 3] }] });
  const stop = (nodeId: number): void => {
    const brokerEpoch = decisions.state.brokers.get(nodeId)?.brokerEpoch ?? -1;
    decisions.entry((entry) => fence(entry, decisions.context(entry, nodeId), nodeId, brokerEpoch, "it is silent"));
  };
  stop(1);
  expect(decisions.partitions("t")).toMatchObject([{ leader: 2, leaderEpoch: 1 }]);
  stop(3);
  decisions.broker(3, 4);
  stop(2);
  expect(decisions.partitions("t")).toMatchObject([{ leader: 3, leaderEpoch: unusedLeaderEpoch(0, NOW_MS) }]);
});

test("an added partition skips epochs only if its topic has done so", () => {
  const decisions = new Decisions();
  decisions.nowMs = NOW_MS;
  decisions.broker(1, 1);
  decisions.create({ name: "t", partitions: 1, replicationFactor: 1 });
  const growTo = (count: number) => {
    decisions.command(1, {
      case: "createPartitions",
      value: { topics: [{ name: "t", total: count, force: false, assignments: [] }], validateOnly: false },
    });
    return decisions.partitions("t")[count - 1]?.leaderEpoch;
  };
  expect(growTo(2)).toBe(0);
  decisions.broker(1, 2);
  expect(growTo(3)).toBe(unusedLeaderEpoch(0, NOW_MS));
});

test.each([7, 100_000_000, 1_500_000_000])(
  "a cluster restored with last schema id %i does not reuse an id that was issued after its backup",
  (lastId) => {
    const lostMs = Date.UTC(2026, 5, 1);
    const lost = unusedSchemaId(lastId + 1, lostMs);
    expect(lost).toBeGreaterThan(lastId);
    expect(unusedSchemaId(lost + 1, lostMs)).toBe(lost + 1);
    expect(unusedSchemaId(lastId + 1, lostMs + 60_000)).toBe(lost + 60);
  },
);

test("a wrong clock, or a schema id near the limit, leaves the next id as it is", () => {
  expect([unusedSchemaId(8, 0), unusedSchemaId(2_100_000_000, Date.UTC(2026, 5, 1))]).toEqual([8, 2_100_000_000]);
});
