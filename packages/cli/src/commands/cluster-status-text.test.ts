import type { TransactionListing } from "@ottla/client";
import { expect, test } from "vitest";
import { type ClusterView, summarizeCluster } from "@ottla/client/internal";
import { statusText } from "./cluster-status-text.ts";

const quorum = { leaderId: 1, term: 1, commitIndex: 9, firstIndex: 1, members: [] };
const cluster = { clusterId: "c", controllerId: 1, controllerTerm: 1, nodes: [], features: [], metadataIndex: 9 };

function transaction(transactionalId: string, state: TransactionListing["state"], ageMs: number): TransactionListing {
  const changedMs = Date.now() - ageMs;
  const startedMs = state === "ongoing" ? changedMs : null;
  const producer = { producerId: 1, producerEpoch: 0, timeoutMs: 900_000, clientId: "shop", clientHost: "10.0.0.5" };
  return { transactionalId, state, startedMs, changedMs, ...producer };
}

test("the status names transactions that hold readers up: open for over a minute, or decided and not ended everywhere", () => {
  const transactions = [
    transaction("new", "ongoing", 50_000),
    transaction("old", "ongoing", 125_000),
    transaction("ending", "committing", 1_000),
    transaction("stuck", "aborting", 3_725_000),
    transaction("over", "committed", 3_725_000),
  ];
  const view: ClusterView = {
    cluster,
    topics: [],
    quorum,
    directories: [],
    silent: [],
    transactions,
    missingRights: [],
    mayDescribeNodes: true,
    isKafka: false,
  };
  const status = summarizeCluster(view, Date.now());
  expect(status).toMatchObject({ healthy: true, longTransactions: [{ transactionalId: "old" }, { transactionalId: "stuck" }] });
  expect(statusText(status, view, [])).toContain(
    "Needs attention\nConsumers with read_committed wait for old (open for 2 min 5 s), stuck (aborting for 1 h 2 min): see ottla transaction describe\n",
  );
});

test("the status names a topic with one replica on three brokers, with the command that replicates it", () => {
  const node = { host: "a", port: 9093, rack: "", version: "", broker: true, voter: true, fenced: false, draining: false };
  const registration = { brokerEpoch: 1, shuttingDown: false, endpoints: [] };
  const replicas = { replicas: [1], inSyncReplicas: [1], offlineReplicas: [], eligibleReplicas: [], adding: [], removing: [] };
  const view: ClusterView = {
    cluster: { ...cluster, nodes: [1, 2, 3].map((nodeId) => ({ nodeId, ...node, ...registration })) },
    topics: [{ name: "orders", id: "", partitions: [{ partition: 0, leader: 1, leaderEpoch: 0, minInSync: 1, ...replicas }] }],
    quorum,
    directories: [],
    silent: [],
    transactions: [],
    missingRights: [],
    mayDescribeNodes: true,
    isKafka: false,
  };
  expect(statusText(summarizeCluster(view, Date.now()), view, ["-b", "a:9093"])).toMatch(
    /^Healthy\nTopic orders has one replica.* ottla topic alter orders --replication-factor 3 -b a:9093\n/,
  );
});

test("the status names certificates that end within 30 days", () => {
  const disk = (nodeId: number, days: number): ClusterView["directories"][number] => ({
    nodeId,
    directory: "/data",
    totalBytes: 9,
    freeBytes: 9,
    leastFreeBytes: 1,
    partitions: [],
    certificateEndsMs: Date.now() + days * 86_400_000,
  });
  const view: ClusterView = {
    cluster,
    topics: [],
    quorum,
    directories: [disk(1, 29), disk(2, 31), disk(3, -1)],
    silent: [],
    transactions: [],
    missingRights: [],
    mayDescribeNodes: true,
    isKafka: false,
  };
  const text = statusText(summarizeCluster(view, Date.now()), view, []);
  expect(text).toMatch(/The certificate of node 1 expires on \d{4}-\d\d-\d\d: renew its file/);
  expect(text).not.toContain("certificate of node 2");
  expect(text).toContain("The certificate of node 3 expired on");
});

test("on Kafka, a broker that appears only in replica lists counts as fenced, and data that Kafka does not report causes no warning", () => {
  const replicas = { replicas: [2], inSyncReplicas: [2], offlineReplicas: [2], eligibleReplicas: [], adding: [], removing: [] };
  const view: ClusterView = {
    cluster,
    topics: [{ name: "orders", id: "", partitions: [{ partition: 0, leader: -1, leaderEpoch: 1, minInSync: -1, ...replicas }] }],
    quorum: null,
    directories: [],
    silent: [],
    transactions: [{ ...transaction("ending", "committing", 0), changedMs: -1 }],
    missingRights: [],
    mayDescribeNodes: true,
    isKafka: true,
  };
  const text = statusText(summarizeCluster(view, Date.now()), view, []);
  expect(text).toMatch(/^Unhealthy: 1 partition has no leader, broker 2 is fenced\nCluster c, 1 topic, 1 partition\n/);
});

test.each([
  ["three times within a minute", ["fenced", "fenced", "fenced"], 10_000, ["broker 2 is fenced again and again (see cluster events)"]],
  ["three times, but over a longer time", ["fenced", "fenced", "fenced"], 25_000, []],
  ["three times, with a restart in between", ["fenced", "fenced", "registered", "fenced"], 10_000, []],
])("the status of a cluster with a live broker that was fenced %s", (_, kinds, apartMs, troubles) => {
  const nowMs = 1_000_000;
  const events = kinds.map((kind, at) => {
    const timeMs = nowMs - (kinds.length - at) * apartMs;
    return { number: at, timeMs, kind, nodeId: 2, topic: null, partition: null, text: "" };
  });
  const nodes = [{ nodeId: 2, broker: true, fenced: false } as ClusterView["cluster"]["nodes"][number]];
  const rest = { topics: [], directories: [], silent: [], transactions: [], missingRights: [], mayDescribeNodes: true, isKafka: false };
  expect(summarizeCluster({ cluster: { ...cluster, nodes }, quorum, events, ...rest }, nowMs)).toMatchObject({
    healthy: troubles.length === 0,
    troubles,
  });
});

const expiring = { nodeId: 1, directory: "/data", totalBytes: 9, freeBytes: 9, leastFreeBytes: 1, partitions: [], certificateEndsMs: 1 };
const noDetails = { topics: [], directories: [], silent: [], transactions: [], missingRights: [], mayDescribeNodes: true, isKafka: false };

/** All brokers run this release, but the cluster still uses the metadata.version of the last one. */
function notUpgraded(...nodeIds: number[]): ClusterView["cluster"] {
  const node = { host: "a", port: 9093, rack: "", version: "", broker: true, voter: true, fenced: false, draining: false };
  return {
    ...cluster,
    nodes: nodeIds.map((nodeId) => ({ nodeId, ...node, brokerEpoch: 1, shuttingDown: false, endpoints: [] })),
    features: [{ name: "metadata.version", level: 16, supportedMin: 16, supportedMax: 17 }],
  };
}

test.each<[string, Partial<ClusterView>, boolean | null]>([
  ["Healthy", {}, true],
  ["Needs attention", { directories: [expiring] }, true],
  ["Unknown: Kafka's protocol does not report full disks, damaged records or limits", { isKafka: true }, true],
  [
    "Unknown: a node runs an earlier release, which reports neither a slow disk nor damage in files that nobody reads",
    { cluster: { ...cluster, features: [{ name: "metadata.version", level: 16, supportedMin: 16, supportedMax: 16 }] } },
    true,
  ],
  ["Healthy", { cluster: notUpgraded(1) }, true],
  [
    "Unknown: slow or unreachable brokers are not detected until you finish the upgrade with ottla feature upgrade",
    { cluster: notUpgraded(1, 2) },
    true,
  ],
  ["Unknown: the cluster has not described the backup", { unanswered: ["the backup"] }, null],
  ["Unknown: this user may not see the whole cluster", { missingRights: ["No ACL"], directories: [expiring] }, null],
  ["Unhealthy: broker 2 is not answering", { silent: [2], unanswered: ["the backup"] }, false],
])("the status begins with %s", (line, facts, healthy) => {
  const view = { cluster, quorum, ...noDetails, ...facts };
  const status = summarizeCluster(view, Date.now());
  expect([statusText(status, view, []).split("\n")[0], status.healthy]).toEqual([line, healthy]);
});

test.each<[string, Partial<ClusterView>]>([
  ["Everything that the cluster does report is in order, so --exit-code gives 0", {}],
  ["Not everything was checked: Kafka's protocol does not report full disks, damaged records or limits", { directories: [expiring] }],
])("on Apache Kafka the second line of the status is: %s", (line, facts) => {
  const view = { cluster, quorum, ...noDetails, isKafka: true, ...facts };
  expect(statusText(summarizeCluster(view, Date.now()), view, []).split("\n")[1]).toBe(line);
});

test("the status names a demoted broker with the evidence, a balance that waits, and when each node has checked its files", () => {
  const node = { host: "a", port: 9093, rack: "", version: "", broker: true, voter: true, fenced: false, draining: false };
  const registered = { ...node, brokerEpoch: 1, shuttingDown: false, endpoints: [] };
  const nodes = [
    { nodeId: 1, ...registered },
    { nodeId: 2, ...registered, demoted: "its disk hangs" },
  ];
  const disk = { directory: "/data", totalBytes: 9, freeBytes: 9, leastFreeBytes: 1, partitions: [] };
  const view: ClusterView = {
    cluster: { ...cluster, nodes },
    topics: [],
    quorum,
    directories: [
      { nodeId: 1, ...disk, lastScrubMs: Date.now() - 3_725_000 },
      { nodeId: 2, ...disk },
    ],
    balance: { phase: "running", automatic: true, rate: 1, movesDone: 3, movesLeft: 5, waiting: "broker 2 is demoted", moving: [] },
    silent: [],
    transactions: [],
    missingRights: [],
    mayDescribeNodes: true,
    isKafka: false,
  };
  const text = statusText(summarizeCluster(view, Date.now()), view, []);
  expect(text).toMatch(/^Unhealthy: broker 2 is demoted \(its disk hangs\)\n/);
  expect(text).toContain("Under way: a balance (3 of 8 moves done; it waits because broker 2 is demoted)\n");
  expect(text).toMatch(/ 1 .* live .* 1 h 2 min ago\n +2 .* demoted .* not yet\n/);
});

test.each([[["No ACL"]], [[]]])(
  "the status says that its counts may leave out topics only if a permission is missing: %j",
  (missingRights) => {
    const view = { cluster, quorum, ...noDetails, missingRights };
    const text = statusText(summarizeCluster(view, Date.now()), view, []);
    expect(text.includes("The counts below include only the topics that this user may see\n")).toBe(missingRights.length > 0);
  },
);
