import type { BackupDescription } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";
import { type ClusterView, summarizeCluster } from "@ottla/client/internal";
import { backupStatusText } from "./backup-status.ts";
import { statusText } from "./cluster-status-text.ts";
import { command } from "./command.test.kit.ts";

const nowMs = Date.parse("2026-03-01T02:00:00Z");
const working: BackupDescription = {
  enabled: true,
  behind: false,
  url: "s3://backups/shop",
  intervalMs: 60_000,
  retentionMs: 7 * 86_400_000,
  newestPointMs: nowMs - 20_000,
  oldestPointMs: nowMs - 2 * 86_400_000,
  lagMs: 0,
  storedBytes: 3 << 20,
  remoteLogBytes: 2 << 20,
  tieredBytes: 0,
  tieredPartitions: 0,
  problems: [],
  problemCount: 0,
  warnings: [],
  checkedMs: nowMs - 3_600_000,
  verifiedMs: null,
  working: false,
};
const blocked: BackupDescription = {
  ...working,
  behind: true,
  lagMs: 600_000,
  problems: [
    { topic: "orders", partition: 0, nodeId: null, reason: "It has no leader\u001b[2J", offsets: null },
    { topic: null, partition: null, nodeId: 2, reason: "Access denied", offsets: null },
  ],
  problemCount: 25,
};

function clusterStatus(backup: BackupDescription | null): { healthy: boolean | null; text: string } {
  const view: ClusterView = {
    cluster: { clusterId: "c", controllerId: 1, controllerTerm: 1, nodes: [], features: [], metadataIndex: 9 },
    quorum: { leaderId: 1, term: 1, commitIndex: 9, firstIndex: 1, members: [] },
    topics: [],
    directories: [],
    silent: [],
    transactions: [],
    missingRights: [],
    mayDescribeNodes: true,
    isKafka: false,
    backup,
  };
  const summary = summarizeCluster(view, nowMs);
  return { healthy: summary.healthy, text: statusText(summary, view, []) };
}

test("a working backup is shown with its points and its size", () => {
  expect(backupStatusText(working, nowMs)).toMatchInlineSnapshot(`
    "The backup is up to date
      object store   s3://backups/shop
      not backed up  nothing
      newest point   2026-03-01T01:59:40.000Z (20.0 s ago)
      oldest point   2026-02-27T02:00:00.000Z (2 d 0 h ago)
      last check     2026-03-01T01:00:00.000Z (1 h 0 min ago)
      schedule       every 1 min 0 s if something has changed, kept for 7 d 0 h
      size           3.0 MiB in the store, for 2.0 MiB of current records
    "
  `);
});

test("a backup that is behind names the partitions and nodes that block it", () => {
  const text = backupStatusText(blocked, nowMs);
  expect(text).toMatch(/^The backup is 10 min 0 s behind\n/);
  expect(text).toMatch(/\norders-0 +- +It has no leader\\u001b\[2J\n- +2 +Access denied\nand 23 more\n$/);
});

test("a backup that is gone leaves everything without a backup, and has no size", () => {
  const text = backupStatusText({ ...blocked, newestPointMs: null, oldestPointMs: null }, nowMs);
  expect(text).toMatch(/^The backup has no restore point\n.*\n {2}not backed up {2}everything\n/);
  expect(text).not.toContain("in the store");
});

test("a backup that was turned off tells its last point, and how to turn it on", () => {
  expect(backupStatusText({ ...working, enabled: false }, nowMs)).toMatch(
    /^The backup is off\nIts last restore point is from 2026-03-01T01:59:40.000Z .*--remote-storage-url/s,
  );
});

test("a backup that was turned off tells that tiered records cannot be read", () => {
  const problems = [{ topic: null, partition: null, nodeId: null, reason: "The older records cannot be read", offsets: null }];
  expect(backupStatusText({ ...working, enabled: false, problems, problemCount: 1 }, nowMs)).toContain("The older records cannot be read");
});

test("a backup that is off fails the command only with --exit-code", async () => {
  await using node = await TestNode.start();
  const shown = command(node, "backup", "status", "--json");
  expect(await shown.code).toBe(0);
  expect(JSON.parse(shown.printed.output)).toMatchObject({ enabled: false, behind: false, newestPointMs: null });
  expect(await command(node, "backup", "status", "--exit-code").code).toBe(1);
});

test("a cluster whose backup is behind needs attention, but stays healthy so that it can be restarted", () => {
  expect(clusterStatus(blocked)).toEqual({
    healthy: true,
    text: expect.stringContaining(
      "Needs attention\nThe backup is 10 min 0 s behind (orders-0: It has no leader\\u001b[2J): see ottla backup status\n",
    ),
  });
});

test("a cluster with tiered records and no object store needs attention", () => {
  const problems = [{ topic: null, partition: null, nodeId: null, reason: "The older records cannot be read", offsets: null }];
  expect(clusterStatus({ ...working, enabled: false, behind: true, problems, problemCount: 1 }).text).toContain(
    "Needs attention\nThe backup is off (The older records cannot be read)",
  );
});

test("a backup that works or is off does not change the cluster's status", () => {
  expect(clusterStatus(working)).toEqual(clusterStatus(null));
  expect(clusterStatus({ ...working, enabled: false })).toEqual(clusterStatus(null));
});

test("a backup that lacks records is called damaged, and a warning asks for attention", () => {
  const problems = [{ topic: "clicks", partition: 3, nodeId: null, reason: "Cannot read offsets 5 to 9", offsets: { from: 5, until: 10 } }];
  expect(clusterStatus({ ...working, behind: true, problems, problemCount: 1 }).text).toContain(
    "Needs attention\nThe backup is damaged (clicks-3: Cannot read offsets 5 to 9)",
  );
  const shared = { ...working, warnings: ["A copy of this cluster was started"] };
  expect(clusterStatus(shared).text).toContain("Needs attention\nA copy of this cluster was started\n");
  expect(backupStatusText(shared, nowMs)).toMatch(/^The backup is up to date, but needs attention\n.*\nWarning: A copy of this/s);
});
