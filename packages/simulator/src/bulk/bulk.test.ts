import { linkProfiles } from "@ottla/host";
import { expect, test } from "vitest";
import { simulateBulk } from "./bulk.ts";
import { type Transfer, transferKinds } from "./transfer.ts";

const onEdge: Omit<Transfer, "kind"> = {
  link: { ...linkProfiles.edge, queueMs: 50 },
  transport: "grpc",
  records: 4,
  recordBytes: 200_000,
  partitions: 1,
  clients: 1,
  drop: null,
  hasResets: false,
};

test("a consumer on an edge link gets its backlog, and the link carries it once", async () => {
  const report = await simulateBulk({ seed: 1 }, [{ ...onEdge, kind: "consume" }]);
  expect(report).toMatchObject({ findings: [], read: 4 });
});

test.each(transferKinds)("the transfer %s ends on an edge link whose bandwidth drops", { tags: "slow" }, async (kind) => {
  const transfer: Transfer = { ...onEdge, kind, records: 15, partitions: 3, drop: { factor: 3, afterShare: 0.2 }, hasResets: true };
  expect((await simulateBulk({ seed: 1 }, [transfer])).findings).toEqual([]);
});

test("a seed gives the same transfers again", { tags: "slow" }, async () => {
  const run = () => simulateBulk({ seed: 1, links: "edge" });
  expect((await run()).hash).toBe((await run()).hash);
});
