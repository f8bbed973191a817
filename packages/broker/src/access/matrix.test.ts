import { accessOperations, CLUSTER_RESOURCE, errors, kafka, operationsOn, type pb, resourceTypes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { type KafkaRig, kafkaRig } from "../clients/kafka/apis/kafka-client.test.kit.ts";
import { batchOf } from "../partition/partition.test.kit.ts";
import type { AccessOperation, ResourceType } from "./access.ts";
import { requiredRights } from "@ottla/metadata";
import { GROUP, grpcRequests, kafkaRequests, type Names, type TestRequest, TRANSACTIONAL_ID } from "./requests.test.kit.ts";

/** A right of the client, or one that is denied to it, on what the requests name. */
interface Rule {
  readonly type: ResourceType;
  readonly operation: AccessOperation;
  readonly deny?: true;
}

const TOPIC = "orders";
const types = ["topic", "group", "transactionalId", "cluster"] as const;
const everyRight = types.flatMap((type) => operationsOn[type].map((operation): Rule => ({ type, operation })));

/** What each right includes, as Kafka's documentation has it. */
const included: Partial<Record<AccessOperation, readonly AccessOperation[]>> = {
  describe: ["read", "write", "delete", "alter"],
  describeConfigs: ["alterConfigs"],
};

function holds(rules: readonly Rule[], type: ResourceType, operation: AccessOperation): boolean {
  const about = rules.filter((rule) => rule.type === type);
  if (about.some((rule) => rule.deny && rule.operation === operation)) return false;
  return about.some((rule) => !rule.deny && (rule.operation === operation || included[operation]?.includes(rule.operation) === true));
}

function shouldAllow({ needs: needed, uses, lists }: TestRequest, rules: readonly Rule[]): boolean {
  if (lists || (needed.clusterAlternative !== undefined && holds(rules, "cluster", needed.clusterAlternative))) return true;
  // Writing to any one topic is enough.
  if (needed === requiredRights.produceIdempotently && holds(rules, "topic", "write")) return true;
  return uses.every((type) => needed[type] === undefined || holds(rules, type, needed[type]));
}

/** The rules that make a difference to a request: exactly what it needs, each of that left out, and each denied. */
function rulesFor({ needs: needed, uses }: TestRequest): Rule[][] {
  const exact = uses.flatMap((type): Rule[] => (needed[type] === undefined ? [] : [{ type, operation: needed[type] }]));
  const without = exact.map((left) => exact.filter((rule) => rule !== left));
  const denied = exact.map((rule): Rule[] => [...exact, { ...rule, deny: true }]);
  const instead = needed.clusterAlternative === undefined ? [] : [[{ type: "cluster", operation: needed.clusterAlternative } as const]];
  return [exact, ...without, ...denied, ...instead];
}

const refusals = new Set<unknown>(
  (["TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID"] as const).map((what) => errors[`${what}_AUTHORIZATION_FAILED`].code),
);

/** Whether an answer, or any part of it, says that the client may not do that. */
function isRefused(answer: unknown): boolean {
  if (typeof answer !== "object" || answer === null || ArrayBuffer.isView(answer)) return false;
  return Object.entries(answer).some(([key, value]) => (/^(partitionE|e)rrorCode$/.test(key) ? refusals.has(value) : isRefused(value)));
}

class Matrix {
  readonly rig: KafkaRig;
  readonly names: Names;
  readonly #grpc;
  readonly #offered: ReadonlySet<string>;
  #rules: pb.Acl[] = [];

  private constructor(rig: KafkaRig, offered: ReadonlySet<string>) {
    this.rig = rig;
    this.#offered = offered;
    this.#grpc = rig.client();
    const [batch, transactionalBatch] = [batchOf(rig.host, {}), batchOf(rig.host, {})];
    transactionalBatch[22] = (transactionalBatch[22] ?? 0) | 0x10;
    this.names = { topic: TOPIC, topicId: rig.topicId, batch, transactionalBatch };
    // The test's controller would create it again.
    rig.controller.refusedTopics.add(TOPIC);
  }

  static async start(superUsers: readonly string[] = []): Promise<Matrix> {
    const rig = await kafkaRig({ config: { authorizerClassName: "acl", superUsers: [...superUsers] } });
    const { apiKeys } = await rig.kafkaClient.ask(kafka.apis.apiVersions, 0, {});
    return new Matrix(rig, new Set(apiKeys.map(({ apiKey }) => kafka.apiByKey(apiKey)?.name ?? "")));
  }

  /** The APIs that Kafka's clients may use once they are connected. */
  get apis(): string[] {
    return [...this.#offered].filter((name) => !name.startsWith("Sasl"));
  }

  get requests(): TestRequest[] {
    return [...kafkaRequests(this.names).filter(({ name }) => this.#offered.has(name)), ...grpcRequests(this.names)];
  }

  async setRules(rules: readonly Rule[]): Promise<void> {
    const resources = { topic: TOPIC, group: GROUP, transactionalId: TRANSACTIONAL_ID, cluster: CLUSTER_RESOURCE } as const;
    const { controller, host } = this.rig;
    const acls = rules.map(({ type, operation, deny = false }): pb.Acl => ({
      resourceType: resourceTypes[type],
      resource: resources[type as keyof typeof resources],
      prefixed: false,
      principal: "User:ANONYMOUS",
      host: "*",
      operation: accessOperations[operation],
      deny,
    }));
    controller.commit(
      ...this.#rules.map((acl) => ({ case: "removeAcl", value: { acl } }) as const),
      ...acls.map((acl) => ({ case: "acl", value: { acl } }) as const),
    );
    this.#rules = acls;
    await host.clock.advance(1);
  }

  async ask(request: TestRequest): Promise<unknown> {
    try {
      return await request.ask({ kafka: this.rig.kafkaClient, grpc: this.#grpc });
    } catch (cause) {
      throw new Error(`${request.name} was not answered`, { cause });
    }
  }
}

test("every request is allowed with the rights that the table names, and refused without them", { tags: "slow" }, async () => {
  const matrix = await Matrix.start();
  const { requests } = matrix;
  const cells = new Map<string, { rules: readonly Rule[]; requests: Set<TestRequest> }>();
  const add = (rules: readonly Rule[], request: TestRequest): void => {
    const key = JSON.stringify(rules);
    const cell = cells.get(key) ?? { rules, requests: new Set() };
    cells.set(key, cell);
    cell.requests.add(request);
  };
  for (const request of requests)
    for (const rules of [[], ...everyRight.map((right) => [right]), ...rulesFor(request)]) add(rules, request);
  const wrong: string[] = [];
  let size = 0;
  for (const { rules, requests: asked } of cells.values()) {
    await matrix.setRules(rules);
    for (const request of asked) {
      size++;
      const expected = shouldAllow(request, rules);
      if (isRefused(await matrix.ask(request)) === expected)
        wrong.push(`${request.name} ${expected ? "refused" : "allowed"} with ${JSON.stringify(rules)}`);
    }
  }
  expect(wrong).toEqual([]);
  process.stdout.write(`Rights: ${size} answers to ${requests.length} requests, with ${cells.size} sets of rules\n`);
});

test("a super user may do everything, whatever is denied", { tags: "slow" }, async () => {
  const matrix = await Matrix.start(["User:ANONYMOUS"]);
  await matrix.setRules(everyRight.map((right) => ({ ...right, deny: true })));
  for (const request of matrix.requests) expect([request.name, isRefused(await matrix.ask(request))]).toEqual([request.name, false]);
});

test("the table and the test know every API that Kafka's clients are offered", async () => {
  const matrix = await Matrix.start();
  const requests = kafkaRequests(matrix.names);
  expect(matrix.apis.filter((name) => !requests.some((request) => request.name === name))).toEqual([]);
  for (const request of requests) expect(request.needs.apis).toContain(request.name);
});

test("an answer does not tell whether a topic exists that the client may not see", async () => {
  const matrix = await Matrix.start();
  await matrix.setRules(everyRight.filter(({ type }) => type === "group" || type === "transactionalId"));
  const absent = { ...matrix.names, topic: "absent" };
  const pairs = [
    [kafkaRequests(matrix.names), kafkaRequests(absent)],
    [grpcRequests(matrix.names), grpcRequests(absent)],
  ] as const;
  for (const [existing, missing] of pairs)
    for (const [at, request] of existing.entries()) {
      const other = missing[at];
      if (other === undefined || !request.uses.includes("topic")) continue;
      const [one, two] = [await matrix.ask(request), await matrix.ask(other)].map((answer) =>
        JSON.stringify(answer)
          .replaceAll("absent", TOPIC)
          .replace(/"correlationId":\d+/, ""),
      );
      expect(two).toBe(one);
    }
});
