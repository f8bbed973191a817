// Writes docs/internals/http-calls.md: every call of client.proto as the HTTP API takes it. `npx tsx scripts/generate-http-doc.ts
// [--check]`; --check only compares.
import { callFromJson, type CallName } from "../packages/protocol/src/grpc/json.ts";
import { writeGenerated } from "./support/write-generated.ts";

const topicId = "3q2+796tvu/erb7v3q2+7w==";
const partition = { topicId, partition: 0 };
const acl = { resourceType: 2, resource: "orders", principal: "User:ann", host: "*", operation: 3 };

/** What each call does, and a request that shows its fields. */
const calls: Readonly<Record<CallName, readonly [text: string, example: object]>> = {
  metadata: ["brokers, and topics with their ids, partitions and leaders", { names: ["orders"] }],
  createTopics: ["creates topics", { topics: [{ name: "orders", partitions: 3, configs: [{ name: "retention.ms", value: "86400000" }] }] }],
  deleteTopics: ["deletes topics with all their records", { names: ["orders"] }],
  createPartitions: ["adds partitions, up to a total", { topics: [{ name: "orders", total: 6 }] }],
  describeConfigs: ["the settings of a topic, a broker or a group", { resources: [{ type: "RESOURCE_TOPIC", name: "orders" }] }],
  alterConfigs: [
    "changes settings",
    {
      resources: [
        { type: "RESOURCE_TOPIC", name: "orders", changes: [{ name: "retention.ms", operation: "ALTER_SET", value: "3600000" }] },
      ],
    },
  ],
  listOffsets: [
    "the offset for a time; timestamp -2 stands for the first one, -1 for the end; asks the partition's leader (`?node=`)",
    { partitions: [{ ...partition, timestamp: -1, leaderEpoch: -1 }] },
  ],
  importBatches: [
    "appends batches to a mirror, for `ottla mirror`; asks the partition's leader (`?node=`)",
    { partitions: [{ ...partition, expectedEndOffset: 0 }] },
  ],
  deleteRecords: [
    "deletes the records before an offset; asks the partition's leader (`?node=`)",
    { partitions: [{ ...partition, beforeOffset: 100 }] },
  ],
  initProducerId: [
    "initializes a producer, or takes over a transactional id",
    { transactionalId: "billing", transactionTimeoutMs: 60_000 },
  ],
  commitOffsets: ["commits offsets of a group", { group: "billing", offsets: [{ ...partition, offset: 42, leaderEpoch: -1 }] }],
  fetchOffsets: ["the committed offsets of a group", { group: "billing" }],
  listGroups: ["all groups", {}],
  deleteGroups: ["deletes groups without members", { groups: ["billing"] }],
  deleteOffsets: ["deletes committed offsets", { group: "billing", partitions: [partition] }],
  describeCluster: ["nodes, their addresses and features", {}],
  describeLogDirs: ["the sizes of partitions at one broker (`?node=`)", { partitions: [partition] }],
  reassignPartitions: ["moves replicas to other brokers", { partitions: [{ ...partition, replicas: [1, 2, 3] }] }],
  electLeaders: ["gives partitions back to their preferred leaders", { partitions: [partition] }],
  drainBroker: ["moves all replicas away from a broker", { nodeId: 3 }],
  describeBalance: ["the progress of a balance, and the moves that one would make", { plan: true }],
  alterBalance: ["starts or cancels a balance", { rate: 20971520 }],
  removeBroker: ["unregisters a broker that holds no replica", { nodeId: 3 }],
  alterReplicationFactor: ["changes how many replicas a topic has", { topicId, factor: 3 }],
  changeVoters: ["adds or removes a controller that votes", { change: "ADD", nodeId: 4 }],
  updateFeatures: ["raises the level of a feature", { name: "metadata.version", level: 17, validateOnly: true }],
  describeTopicClients: ["who has written to a topic or read from it at one broker (`?node=`)", { topicId }],
  describeTraffic: ["the records and bytes that clients have written and read at one broker (`?node=`)", {}],
  describeChanges: ["who changed what", { topic: "orders" }],
  describeEvents: ["what happened to the cluster and why", { limit: 100 }],
  describeBackup: ["the newest restore point, and what is not backed up", {}],
  alterBackup: ["repair the backup, give up what it has lost, or take its store over", { repair: true }],
  describeQuorum: ["the controllers and their lag", {}],
  describeGroups: ["members and assignments of groups", { groups: ["billing"] }],
  groupLagHistory: ["one broker's samples of the lag of groups", { groups: ["billing"] }],
  groupHistory: ["why the partitions of a group moved", { group: "billing" }],
  consumerHeartbeat: [
    "a consumer's heartbeat, which assigns the partitions of its group",
    { group: "billing", memberId: "m1", subscription: { topics: ["orders"] } },
  ],
  shareHeartbeat: [
    "a share group member's heartbeat, which also joins the group",
    { group: "emails", memberId: "m1", topics: ["orders"], initialConfigs: [{ name: "share.auto.offset.reset", value: "earliest" }] },
  ],
  shareFetch: [
    "gives records to a member of a share group; asks the partition's leader (`?node=`)",
    { group: "emails", memberId: "m1", maxRecords: 10, maxWaitMs: 1000, partitions: [partition] },
  ],
  shareAcknowledge: [
    "acknowledges records; asks the partition's leader (`?node=`)",
    { group: "emails", memberId: "m1", partitions: [{ ...partition, outcomes: [{ firstOffset: 0, lastOffset: 9, kind: "ACCEPT" }] }] },
  ],
  shareReclaim: [
    "moves a member's locks to a new leader; asks that leader (`?node=`)",
    {
      group: "emails",
      memberId: "m1",
      partitions: [{ ...partition, leaderEpoch: 2, locks: [{ offset: 9, deliveries: 1, leaderEpoch: 1 }] }],
    },
  ],
  describeShareOffsets: ["the progress of a share group", { group: "emails" }],
  alterShareOffsets: [
    "resets the offsets of a share group without members",
    { group: "emails", partitions: [{ ...partition, startOffset: 0 }] },
  ],
  endTransaction: [
    "commits or aborts a transaction",
    { producer: { transactionalId: "billing", producerId: 1, producerEpoch: 0 }, commit: true },
  ],
  describeTransactions: ["transactions and who has them open", { onlyUnfinished: true }],
  abortTransaction: ["aborts an open transaction and fences its producer", { transactionalId: "billing" }],
  resolveTransaction: [
    "commits or aborts a transaction in doubt; asks the partition's leader (`?node=`)",
    { topicId: "3q2+796tvu/erb7v3q2+7w==", partition: 0, firstOffset: 120, commit: true },
  ],
  createAcls: ["adds ACLs; the numbers are Kafka's: resource type 2 is a topic, operation 3 is read", { acls: [acl] }],
  deleteAcls: ["deletes the ACLs that match a filter", { filters: [{ principal: "User:ann" }] }],
  describeAcls: ["the ACLs that match a filter", { filter: { resourceType: 2, resource: "orders" } }],
  explainAccess: [
    "whether a user may do something, and which ACL decides it",
    { principal: "User:ann", host: "*", operation: 3, resourceType: 2, resource: "orders" },
  ],
  alterUsers: ["deletes users, or sets the keys of their passwords", { changes: [{ user: "ann", mechanism: 1, remove: true }] }],
  describeUsers: ["users and how their passwords are stored", { users: ["ann"] }],
  alterQuotas: [
    "sets or removes quotas",
    { changes: [{ entity: [{ type: "user", name: "ann" }], set: [{ key: "producer_byte_rate", value: "1000000" }] }] },
  ],
  describeQuotas: ["all quotas", {}],
};

const rows = Object.entries(calls).map(([name, [text, example]]) => {
  callFromJson(name, example);
  return `| \`${name}\` | ${text} | \`${JSON.stringify(example)}\` |`;
});

const text = `# HTTP calls

<!-- Generated by scripts/generate-http-doc.ts. Do not edit. -->

\`POST /api/CALL\` makes any call of the gRPC contract, \`client.proto\`, with its fields as JSON. For most tasks, the [admin methods](../guides/http.md#administer-the-cluster) are simpler.

\`\`\`sh
curl localhost:9094/api/createTopics -d '{"topics":[{"name":"orders","partitions":3}]}'
\`\`\`

- Bytes, such as topic ids, are base64.
- \`?node=2\` sends the call to node 2. Use it for calls that only a partition's leader can answer.
- A call with several items returns 200 even if some fail. Each item in the response has its own \`error\` and \`errorMessage\`.

| Call | Description | Example request |
|---|---|---|
${rows.join("\n")}
`;

writeGenerated("docs/internals/http-calls.md", text);
