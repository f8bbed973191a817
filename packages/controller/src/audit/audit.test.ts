import { silentLogger } from "@ottla/host";
import { auditEntry, changingCalls, requiredRights } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Decisions, newTopic } from "../commands/decisions.test.kit.ts";
import { logChanges } from "./history.ts";

const requester = { principal: "User:ann", clientId: "tool", host: "10.0.0.7", alias: undefined, reader: undefined };

function setUp(level?: number) {
  const decisions = new Decisions({}, level);
  decisions.broker(1, 1);
  const run = (command: pb.Command["command"], asked = requester, allowEmptyGroup = false) =>
    decisions.command(1, command, { requester: asked, allowEmptyGroup });
  const history = (topic = ""): pb.AuditEntry[] => {
    const entries: pb.AuditEntry[] = [];
    for (let beforeNumber = 0; ;) {
      const { reply } = decisions.command(1, { case: "describeChanges", value: { topic, beforeNumber } });
      if (reply.case !== "describeChanges") throw new Error("refused");
      entries.push(...reply.value.entries);
      beforeNumber = reply.value.nextBeforeNumber;
      if (beforeNumber === 0) return entries.reverse();
    }
  };
  const create = (...names: string[]) =>
    run({
      case: "createTopics",
      value: { topics: names.map((name) => newTopic({ name, partitions: 1, replicationFactor: 1 })), validateOnly: false },
    });
  return { decisions, run, history, create };
}

test("each call that changes something is recorded, by the controllers or by the broker that carries it out", () => {
  const looksChanging = Object.keys(requiredRights).filter((name) => /^(alter|create|delete|remove|update|change|set|reset)/.test(name));
  expect(looksChanging.filter((name) => !changingCalls.has(name))).toEqual([]);
  // An unknown command is encoded as nothing. A known one takes some bytes, or cannot be encoded without its fields.
  const isUnknownCommand = (name: string): boolean => {
    try {
      return pb.Command.encode({ ...pb.Command.decode(new Uint8Array()), command: { case: name, value: {} } as never }).length === 0;
    } catch {
      return false;
    }
  };
  // A new name here needs a call of `ChangeReporter.report`, unless it leads to a command of the controllers.
  expect([...changingCalls].filter(isUnknownCommand).sort()).toEqual([
    "alterBrokerConfigs", // the command alterConfigs
    "alterGroupConfigs", // the same
    "alterReplicaLogDirs", // changes nothing
    "deleteRecords", // reported
    "deleteShareOffsets", // the command alterShareOffsets
    "importBatches", // writes records
    "resolveTransaction", // writes a marker
  ]);
});

test("nothing is written below metadata.version 17", () => {
  const { create, history } = setUp(16);
  create("orders");
  expect(history()).toEqual([]);
});

test("a large request, denials and a program's routine leave earlier changes in the history", { tags: "slow" }, () => {
  const { run, create, history } = setUp();
  const report = (change: Parameters<typeof auditEntry>[1]) =>
    run({ case: "recordChanges", value: { entries: [auditEntry(requester, change)] } });
  create("orders");
  report({ resourceType: "topic", resource: "orders", item: "start offsets" });
  create(...Array.from({ length: 400 }, (_, at) => `bulk-${at}`));
  for (let at = 0; at < 600; at++) {
    report({ resourceType: "topic", resource: `secret-${at}`, item: "deleteTopics", denied: true });
    report({ resourceType: "topic", resource: "shuffle", item: "start offsets", after: `0=${at}` });
  }
  const entries = history();
  expect(entries.filter(({ topic }) => topic === "orders").map(({ item }) => item)).toEqual(["topic", "start offsets"]);
  expect(entries.filter(({ topic }) => topic.startsWith("bulk-"))).toHaveLength(300);
  expect(entries.find(({ item }) => item === "not listed")?.after).toMatch(/^100 more changes/);
  expect(entries.filter(({ denied }) => denied)).toHaveLength(499);
  const purges = entries.filter(({ topic }) => topic === "shuffle").map(({ after }) => after);
  expect(purges).toEqual(["0=0", "0=1", "0=2", "earlier repeats of start offsets", "0=595", "0=596", "0=597", "0=598", "0=599"]);
  // The history of one topic says what it may lack.
  expect(history("secret-0").map(({ after }) => after)).toEqual([
    expect.stringMatching(/^100 more changes/),
    expect.stringMatching(/^earlier denied attempts/),
    expect.stringMatching(/^earlier repeats/),
  ]);
});

test("each change of a large request reaches the log, and its entry stays small", { tags: "slow" }, () => {
  const { decisions, create, history } = setUp();
  const names = Array.from({ length: 5000 }, (_, at) => `bulk-${at}`);
  create(...names);
  const { records } = decisions.entries.at(-1)!;
  const lines: string[] = [];
  logChanges({ ...silentLogger, info: (_, line) => void lines.push(line) }, records);
  expect(lines).toEqual(
    names.map((name) => `User:ann (client "tool" at 10.0.0.7) changed topic ${name}: none -> partitions=1, replicas=1`),
  );
  expect(records.filter(({ record }) => record.case === "audit")).toHaveLength(301);
  expect(history("bulk-4999")).toMatchObject([{ item: "not listed", user: "User:ann", after: expect.stringMatching(/^4700 more/) }]);
});

test("a mirror's progress is no change", () => {
  const { decisions, run, history } = setUp();
  decisions.create({ name: "orders", replicationFactor: 1, configs: [{ name: "mirror.source", value: "3q2-796tvu_erb7v3q2-7w@source" }] });
  for (const name of ["mirror.synced.ms", "retention.ms"]) {
    const resource = pb.AlterResource.create({ type: pb.ResourceType.RESOURCE_TOPIC, name: "orders" });
    const changes = [{ name, value: "86400000", operation: 0 }];
    run({ case: "alterConfigs", value: { resources: [{ ...resource, changes }], validateOnly: false } });
  }
  expect(history().map(({ item }) => item)).toEqual(["retention.ms"]);
});

test("over Kafka's protocol, a reset is recorded and the progress of a consumer that is no member is not", () => {
  const { decisions, run, history } = setUp();
  const topicId = decisions.create({ name: "orders", partitions: 1, replicationFactor: 1 })[0]!.topicId;
  const commit = (offset: number, clientId: string, leaderEpoch = -1) => {
    const topics = [{ topicId, partitions: [0], offsets: [offset], leaderEpochs: [leaderEpoch], metadata: [""] }];
    run(
      { case: "commitTopicOffsets", value: { group: "g", retentionMs: 0, transaction: undefined, lease: undefined, topics } },
      { ...requester, clientId },
      true,
    );
  };
  commit(5, "flink");
  commit(9, "flink");
  commit(8, "consumer-g-1", 0);
  commit(2, "some-tool");
  commit(50, "adminclient-1");
  expect(history().map(({ clientId, before, after }) => [clientId, before, after])).toEqual([
    ["some-tool", "0=8", "0=2"],
    ["adminclient-1", "0=2", "0=50"],
  ]);
});
