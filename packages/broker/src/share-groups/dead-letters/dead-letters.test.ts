import { groupConfigRecord } from "@ottla/metadata";
import { accessOperations, decodeBatchSync, decodeShareBlock, errorName, kafka, resourceTypes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { type KafkaRig, kafkaRig } from "../../clients/kafka/apis/kafka-client.test.kit.ts";

const REJECT = 3;
const ALLOWED = { "errors.deadletterqueue.group.enable": "true" };

interface Options {
  /** The name and the settings of the dead-letter topic. */
  readonly topic?: string;
  readonly configs?: Readonly<Record<string, string>>;
  readonly copies?: boolean;
  readonly authorizer?: boolean;
  readonly isMissing?: boolean;
  readonly creates?: boolean;
}

/** A share group whose only member rejects the first two of three records. */
async function rejecting({
  topic = "dlq.orders",
  configs = ALLOWED,
  copies = false,
  authorizer = false,
  isMissing = false,
  creates = false,
}: Options = {}) {
  const config = authorizer ? { authorizerClassName: "acl" as const, allowEveryoneIfNoAclFound: true } : {};
  const rig = await kafkaRig({
    ...{ batches: 3, valueBytes: 5 },
    config: { ...config, errorsDeadletterqueueAutoCreateTopicsEnable: creates },
  });
  const deadTopicId = rig.controller.createTopic(isMissing ? "other" : topic, 1, configs);
  const settings = { "errors.deadletterqueue.topic.name": topic, "errors.deadletterqueue.copy.record.enable": String(copies) };
  for (const [name, value] of Object.entries(settings))
    rig.controller.commit({ case: "config", value: groupConfigRecord("workers", name, value) });
  await rig.host.clock.advance(50);
  const asked = { groupId: "workers", memberId: "one", maxWaitMs: 0, minBytes: 1, maxRecords: 3, batchSize: 3, forgottenTopicsData: [] };
  const fetch = (
    shareSessionEpoch: number,
    acknowledgementBatches: { firstOffset: number; lastOffset: number; acknowledgeTypes: number[] }[] = [],
  ) =>
    rig.kafkaClient.ask(kafka.apis.shareFetch, 1, {
      ...asked,
      shareSessionEpoch,
      topics: [{ topicId: rig.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
    });
  await fetch(0);
  const answer = await fetch(1, [{ firstOffset: 0, lastOffset: 1, acknowledgeTypes: [REJECT] }]);
  expect(errorName(answer.responses[0]?.partitions[0]?.acknowledgeErrorCode ?? -1)).toBe("NONE");
  return { rig, deadTopicId };
}

/** The records of the dead-letter topic, as text. */
async function deadLetters(rig: KafkaRig, topicId: Awaited<ReturnType<typeof rejecting>>["deadTopicId"]) {
  const body = { maxWaitMs: 0, minBytes: 0, isolationLevel: 0, sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: "" };
  const topics = [{ topicId, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000_000 }] }];
  const { responses } = await rig.kafkaClient.ask(kafka.apis.fetch, 13, { ...body, topics });
  const records = responses[0]?.partitions[0]?.records ?? new Uint8Array(0);
  return (records.length === 0 ? [] : decodeBatchSync(records)).map(({ value, headers }) => ({
    value: value && Buffer.from(value).toString(),
    ...Object.fromEntries(headers.map((header) => [header.key.replace("__dlq.errors.", ""), Buffer.from(header.value ?? "").toString()])),
  }));
}

const origin = { topic: "orders", partition: "0", group: "workers", "delivery.count": "1", message: "Offset rejected by client." };

/** How many runs of dead records the last write to the controllers lists as unfinished. */
function unfinished({ controller }: KafkaRig): number {
  const last = controller.commands.findLast(({ command }) => command.case === "writeShareProgress")?.command;
  const blocks = last?.case === "writeShareProgress" ? (last.value.changes[0]?.blocks ?? []) : [];
  return blocks.flatMap(decodeShareBlock).filter(({ state }) => state === "rejected" || state === "failed too often").length;
}

test("a rejected record gets a dead letter whose headers name its topic, partition and offset", async () => {
  const { rig, deadTopicId } = await rejecting();
  expect(unfinished(rig)).toBe(1);
  await rig.host.clock.advance(500);
  expect(await deadLetters(rig, deadTopicId)).toEqual([
    { value: null, offset: "0", ...origin },
    { value: null, offset: "1", ...origin },
  ]);
  expect(unfinished(rig)).toBe(0);
});

test("with copy.record.enable, a dead letter has the record's value, also on a cluster with ACLs", async () => {
  const { rig, deadTopicId } = await rejecting({ copies: true, authorizer: true });
  await rig.host.clock.advance(500);
  expect((await deadLetters(rig, deadTopicId)).map(({ value }) => value)).toEqual(["xxxxx0", "xxxxx0"]);
});

test("if schema validation rejects the copied records, the dead letters have only headers", { tags: "slow" }, async () => {
  const { rig, deadTopicId } = await rejecting({ copies: true, configs: { ...ALLOWED, "confluent.value.schema.validation": "true" } });
  await rig.host.clock.advance(500);
  expect(await deadLetters(rig, deadTopicId)).toEqual([
    { value: null, offset: "0", ...origin },
    { value: null, offset: "1", ...origin },
  ]);
});

test.each([
  ["a topic that does not allow it", { configs: {} }],
  ["a topic whose name does not begin as it must", { topic: "payments" }],
])("no dead letter is written to %s, and the dead records are finished", { tags: "slow" }, async (_, options) => {
  const { rig, deadTopicId } = await rejecting(options);
  await rig.host.clock.advance(500);
  expect(await deadLetters(rig, deadTopicId)).toEqual([]);
  expect(unfinished(rig)).toBe(0);
});

test("if the dead-letter topic is missing, dead records are dropped after half a minute of retries", { tags: "slow" }, async () => {
  const { rig } = await rejecting({ isMissing: true });
  await rig.host.clock.advance(20_000);
  expect(unfinished(rig)).toBe(1);
  await rig.host.clock.advance(20_000);
  expect(unfinished(rig)).toBe(0);
  expect(rig.broker.samples().find(({ name }) => name === "ottla_share_group_dropped_records_total")?.values).toMatchObject([{ value: 2 }]);
});

test("setting a group's dead-letter topic requires permission to write to that topic", async () => {
  const { controller, host, kafkaClient } = await kafkaRig({ config: { authorizerClassName: "acl" } });
  const allow = async (resourceType: number, resource: string, operation: number): Promise<void> => {
    const acl = { resourceType, resource, operation, prefixed: false, principal: "User:*", host: "*", deny: false };
    controller.commit({ case: "acl", value: { acl } });
    await host.clock.advance(50);
  };
  const configs = [{ name: "errors.deadletterqueue.topic.name", configOperation: 0, value: "dlq.payments" }];
  const alter = async (): Promise<string> => {
    const resources = [{ resourceType: 32, resourceName: "workers", configs }];
    const { responses } = await kafkaClient.ask(kafka.apis.incrementalAlterConfigs, 1, { resources, validateOnly: false });
    return errorName(responses[0]?.errorCode ?? -1);
  };
  expect(await alter()).toBe("GROUP_AUTHORIZATION_FAILED");
  await allow(resourceTypes.group, "workers", accessOperations.alterConfigs);
  expect(await alter()).toBe("TOPIC_AUTHORIZATION_FAILED");
  await allow(resourceTypes.topic, "dlq.payments", accessOperations.write);
  // The request has passed authorization. It fails only because the test's controller does not support changes of settings.
  expect(await alter()).toBe("UNSUPPORTED_VERSION");
});

test("a missing dead-letter topic is created if the cluster enables automatic creation", async () => {
  const { rig } = await rejecting({ isMissing: true, creates: true });
  await rig.host.clock.advance(5_000);
  const created = rig.broker.inspect().image.topicByName("dlq.orders");
  expect(created?.configs.get("errors.deadletterqueue.group.enable")).toBe("true");
  expect(created?.configs.get("retention.ms")).toBe("-1");
  expect(unfinished(rig)).toBe(0);
});
