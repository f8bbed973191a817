import { expect, test } from "vitest";
import { replicaAnomalies } from "./replicas.ts";

test("a replica that begins at a later offset without any records agrees with those that still have earlier ones", () => {
  const batches = [0, 1].map((offset) => ({ baseOffset: offset, lastOffset: offset, hash: "a" }));
  const whole = { node: "node1", partition: 0, highWatermark: 2, startOffset: 0, batches };
  const emptied = { ...whole, node: "node2", startOffset: 2, batches: [] };
  expect(replicaAnomalies([emptied, whole])).toEqual([]);
  expect(replicaAnomalies([{ ...emptied, startOffset: 0 }, whole]).map(({ kind }) => kind)).toEqual(["diverged"]);
});
