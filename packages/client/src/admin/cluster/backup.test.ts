import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import type { BackupDescription } from "./api.ts";

async function described(answer: Partial<pb.DescribeBackupAnswer>): Promise<BackupDescription> {
  await using cluster = await FakeCluster.start();
  cluster.onAdminCall = () => ({ case: "describeBackup", value: pb.DescribeBackupAnswer.create({ enabled: true, ...answer }) });
  return await cluster.run(cluster.client().admin().describeBackup());
}

test.each([
  [{ intervalMs: 60_000, lagMs: 120_000 }, false],
  [{ intervalMs: 60_000, lagMs: 120_001 }, true],
  [{ intervalMs: 1000, lagMs: 31_000 }, false],
  [{ intervalMs: 1000, lagMs: 31_001 }, true],
  [{ intervalMs: 60_000, problemCount: 1 }, true],
  [{ intervalMs: 60_000, lagMs: 900_000, enabled: false }, false],
  [{ intervalMs: 60_000, problemCount: 1, enabled: false }, true],
])("a backup with %j is behind: %s", async (answer, behind) => {
  expect(await described(answer)).toMatchObject({ behind });
});

test("missing points and the missing subjects of a problem are null, but partition 0 and node 0 are not", async () => {
  const problems = [
    { topic: "", partition: -1, nodeId: -1, reason: "denied" },
    { topic: "orders", partition: 0, nodeId: 0, reason: "slow" },
  ].map((each) => pb.BackupProblem.create(each));
  expect(await described({ problems, problemCount: 2 })).toMatchObject({
    newestPointMs: null,
    oldestPointMs: null,
    problems: [
      { topic: null, partition: null, nodeId: null, reason: "denied" },
      { topic: "orders", partition: 0, nodeId: 0, reason: "slow" },
    ],
  });
});
