import { expect, test } from "vitest";
import type { ConsumerConfig, ConsumerRunConfig, PartitionAssigner } from "../api/consumer.ts";
import { createLogger } from "../session/logger.ts";
import { IgnoredOptions } from "../session/options.ts";
import { Session } from "../session/session.ts";
import { PartitionAssigners } from "./assigners.ts";
import { consumerSettings, runSettings } from "./settings.ts";

function withWarnings() {
  const warnings: string[] = [];
  const logger = { ...createLogger(), warn: (message: string) => void warnings.push(message) };
  return { warnings, logger, ignored: new IgnoredOptions(logger) };
}

/** Takes any object, as programs without types give. */
function consumer(config: object) {
  const { warnings, logger, ignored } = withWarnings();
  const session = new Session("consumer", { config: { brokers: [] }, logger, ignored, members: new Set() }, {});
  return { ...consumerSettings(session, { groupId: "billing", ...config }), warnings };
}

function run(config: ConsumerRunConfig) {
  return runSettings(config, withWarnings().ignored);
}

const ownAssigner: PartitionAssigner = (args) => ({ ...PartitionAssigners.roundRobin(args), name: "own" });

test("a consumer has the defaults of kafkajs", () => {
  expect(consumer({})).toEqual({
    client: {
      group: "billing",
      assignor: "RoundRobinAssigner",
      autoCommit: false,
      offsetReset: "latest",
      isolation: "read_committed",
      rack: "",
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 60_000,
      minBytes: 1,
      maxWaitMs: 1_000,
      maxBytes: 10 << 20,
      maxPartitionBytes: 1 << 20,
    },
    assignors: null,
    heartbeatIntervalMs: 3_000,
    warnings: [],
  });
});

test("each option reaches the client, also as text", () => {
  const group = { sessionTimeout: "12000", rebalanceTimeout: 13_000, heartbeatInterval: 2_000 };
  const fetching = { readUncommitted: true, rackId: "a", minBytes: 2, maxWaitTimeInMs: 4_000, maxBytes: 500, maxBytesPerPartition: 99.5 };
  expect(consumer({ ...group, ...fetching })).toMatchObject({
    client: {
      sessionTimeoutMs: 12_000,
      rebalanceTimeoutMs: 13_000,
      isolation: "read_uncommitted",
      rack: "a",
      minBytes: 2,
      maxWaitMs: 4_000,
      maxBytes: 500,
      maxPartitionBytes: 100,
    },
    heartbeatIntervalMs: 2_000,
    warnings: [],
  });
});

test("a number beyond the client's limits becomes the nearest one, with a warning", () => {
  expect(consumer({ sessionTimeout: 2 ** 31, maxBytes: 0 })).toMatchObject({
    client: { sessionTimeoutMs: 3_600_000, maxBytes: 1 },
    warnings: [
      expect.stringMatching(/sessionTimeout: 2147483648 .* limit is 3600000$/),
      expect.stringMatching(/maxBytes: 0 .* limit is 1$/),
    ],
  });
});

test.each([
  [{ maxInFlightRequests: 1 }, "limits its requests itself"],
  [{ fromBeginning: true, unset: undefined }, "kafkajs does not know it either"],
  [{ heartbeatInterval: 5_001 }, "a sixth of sessionTimeout"],
  [{ sessionTimeout: 10_000, ottla: { rebalancing: "server" } }, "the brokers set it"],
])("%j is accepted with a warning", (config, why) => {
  expect(consumer(config).warnings).toEqual([expect.stringContaining(why)]);
});

test.each([
  [{ groupId: "" }, "Invalid groupId"],
  [{ maxBytes: "much" }, "Invalid maxBytes 'much'"],
  [{ minBytes: -1 }, "Invalid minBytes -1"],
  [{ sessionTimeout: 3_000 }, "below sessionTimeout, 3000"],
  [{ ottla: { rebalance: "server" } }, "rebalancing or instanceId"],
  [{ ottla: { rebalancing: "sticky" } }, '"eager", "cooperative" or "server"'],
  [{ ottla: { rebalancing: "cooperative" }, partitionAssigners: [ownAssigner] }, '"eager" with partitionAssigners'],
])("%j is rejected", (config, why) => {
  expect(() => consumer(config)).toThrow(why);
});

test.each<[NonNullable<ConsumerConfig["ottla"]>, object]>([
  [{ instanceId: "a" }, { instanceId: "a", assignor: "RoundRobinAssigner", sessionTimeoutMs: 30_000 }],
  [
    { instanceId: "a", rebalancing: "cooperative" },
    { instanceId: "a", sessionTimeoutMs: 30_000 },
  ],
  [
    { instanceId: "a", rebalancing: "server" },
    { instanceId: "a", groupProtocol: "consumer" },
  ],
])("with %j a consumer joins as %j", (ottla, expected) => {
  const names = ["instanceId", "assignor", "sessionTimeoutMs", "groupProtocol"];
  expect(Object.fromEntries(Object.entries(consumer({ ottla }).client).filter(([name]) => names.includes(name)))).toEqual(expected);
});

test("the client's assignor replaces roundRobin unless the program has an assigner of its own", () => {
  const { roundRobin } = PartitionAssigners;
  expect(consumer({ partitionAssigners: [roundRobin] }).assignors).toBeNull();
  expect(consumer({ partitionAssigners: [ownAssigner, roundRobin] }).assignors).toMatchObject([
    { name: "own" },
    { name: "RoundRobinAssigner" },
  ]);
});

test("by default a run takes one partition at a time, and commits only after each batch", () => {
  const defaults = { concurrency: 1, resolvesBatches: true, autoCommit: true, commitIntervalMs: Infinity, commitThreshold: Infinity };
  expect(run({})).toEqual(defaults);
  expect(run({ autoCommitInterval: null, autoCommitThreshold: null })).toEqual(defaults);
});

test("each option of a run applies", () => {
  const commits = { eachBatchAutoResolve: false, autoCommit: false, autoCommitInterval: 0, autoCommitThreshold: 7 };
  expect(run({ ...commits, partitionsConsumedConcurrently: 2.5 })).toEqual({
    concurrency: 2,
    resolvesBatches: false,
    autoCommit: false,
    commitIntervalMs: 0,
    commitThreshold: 7,
  });
  expect(() => run({ partitionsConsumedConcurrently: 0 })).toThrow("at least 1");
});
