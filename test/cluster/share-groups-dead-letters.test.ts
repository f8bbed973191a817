import { json, Ottla, ProtocolError, type ReceivedRecord, type ShareRunOptions, topic, UnrecoverableError } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import type { Settings } from "@ottla/node";
import { expect, test, vi } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const BOOTSTRAP = "node-1:9093";
const DEAD_LETTERS = "ottla-dead-letters-senders";
const fail = (): Promise<void> => Promise.reject(new Error("the mail server is down"));
const giveUp = (): Promise<void> => Promise.reject(new UnrecoverableError("no address"));

/** One node that creates no topics by itself, with one job in the topic `emails`. */
async function queue(settings: Settings = {}, value: string | Uint8Array = "mail") {
  const nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1], [1], { "auto.create.topics.enable": false, ...settings });
  const errors: string[] = [];
  const logger = { ...silentLogger, error: (_: object, message: string) => void errors.push(message) };
  const ottla = nodes.client([BOOTSTRAP], { logger });
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: "emails", partitions: 1, configs: { "max.message.bytes": "4000000" } }));
  await clock.run(ottla.producer().send("emails", { value }));
  const read = async (name: string): Promise<string[]> => {
    const values: string[] = [];
    for await (const letter of ottla.consumer({ assign: [name], offsetReset: "earliest", until: "end" })) values.push(String(letter.value));
    return values;
  };
  return {
    nodes,
    clock,
    ottla,
    admin,
    errors,
    work(options: ShareRunOptions<ReceivedRecord>, consumer: object = {}): void {
      void ottla.consumer({ shareGroup: "senders", topics: ["emails"], ...consumer }).run(options);
    },
    deadLetters: (name = DEAD_LETTERS) => clock.run(read(name)),
    retentionOf: async (name: string) =>
      (await clock.run(admin.describeConfigs([{ topic: name }])))[0]?.configs.flatMap(({ name, value }) =>
        ["cleanup.policy", "retention.bytes", "retention.ms"].includes(name) ? `${name}=${value}` : [],
      ),
    left: async () => (await clock.run(admin.shareProgress("senders")))[0]?.left,
    dropped: () =>
      nodes.running
        .get(1)
        ?.samples()
        .find(({ name }) => name === "ottla_share_group_dropped_records_total")?.values,
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}

const FOR_EVER = expect.arrayContaining(["cleanup.policy=delete", "retention.bytes=-1", "retention.ms=-1"]);
const droppedCount = (value: number) => [{ labels: { group: "senders", topic: "emails" }, value }];

test("the default attempts outlast an outage of ten minutes, also in a group with a low delivery limit", { tags: "slow" }, async () => {
  await using jobs = await queue();
  const { clock } = jobs;
  await clock.run(jobs.admin.alterGroupConfigs("senders", { "share.delivery.count.limit": "10" }));
  const backAtMs = clock.monotonicMs() + 600_000;
  const done: string[] = [];
  jobs.work({ eachRecord: ({ value }) => (clock.monotonicMs() < backAtMs ? fail() : void done.push(String(value))) });
  await clock.advance(670_000);
  expect(done).toEqual(["mail"]);
});

test.each([
  ["fails every attempt", { retry: { attempts: 2, backoffMs: 10 }, eachRecord: fail }, {}, DEAD_LETTERS],
  ["throws an UnrecoverableError", { eachRecord: giveUp }, {}, DEAD_LETTERS],
  ["cannot be decoded", { eachRecord() {} }, { topics: [topic("emails", json())] }, DEAD_LETTERS],
  ["fails, with a named topic", { deadLetterTopic: "failed", eachRecord: giveUp }, {}, "failed"],
  [
    "cannot be decoded, with a named topic",
    { eachRecord() {} },
    { topics: [topic("emails", json())], onDecodeError: { deadLetterTopic: "garbled" } },
    "garbled",
  ],
])("a job that %s is kept in a topic whose records do not expire", async (_, options, consumer, name) => {
  await using jobs = await queue({ "log.retention.bytes": 1 << 20 });
  jobs.work(options, consumer);
  await jobs.clock.advance(2_000);
  expect(await jobs.deadLetters(name)).toEqual(["mail"]);
  expect(await jobs.retentionOf(name)).toEqual(FOR_EVER);
  expect(await jobs.left()).toBe(0);
  expect(jobs.dropped()).toEqual(droppedCount(0));
});

test("the default dead-letter topic keeps its records also if an administrator creates it without settings", async () => {
  await using jobs = await queue();
  const limited = { name: "ottla-dead-letters-other", configs: { "retention.ms": "1000" } };
  await jobs.clock.run(jobs.admin.createTopics([{ name: DEAD_LETTERS }, limited]));
  expect(await jobs.retentionOf(DEAD_LETTERS)).toEqual(FOR_EVER);
  expect(await jobs.retentionOf(limited.name)).toContain("retention.ms=1000");
});

test("a job that is larger than the broker's default limit fits into the dead-letter topic", async () => {
  await using jobs = await queue({}, "x".repeat(2_000_000));
  jobs.work({ eachRecord: giveUp });
  await jobs.clock.advance(2_000);
  expect((await jobs.deadLetters()).map(({ length }) => length)).toEqual([2_000_000]);
});

test("a worker creates its dead-letter topic again after it was deleted, and reports the topic once", async () => {
  await using jobs = await queue();
  const { clock } = jobs;
  jobs.work({ eachRecord: giveUp });
  await clock.advance(2_000);
  await clock.run(jobs.admin.deleteTopics([DEAD_LETTERS]));
  await clock.run(jobs.ottla.producer().send("emails", { value: "second" }));
  await clock.advance(65_000);
  expect(await jobs.deadLetters()).toEqual(["second"]);
  expect(await jobs.retentionOf(DEAD_LETTERS)).toEqual(FOR_EVER);
  expect(jobs.errors).toEqual([expect.stringContaining(`ottla topic send-back ${DEAD_LETTERS}`)]);
});

test.each([
  ["deadLetterTopic: false", { deadLetterTopic: false, eachRecord: giveUp }, {}],
  ['onDecodeError: "skip"', { eachRecord() {} }, { topics: [topic("emails", json())], onDecodeError: "skip" }],
] as const)("a job that is dropped with %s counts in the metric of the alert", async (_, options, consumer) => {
  await using jobs = await queue();
  jobs.work(options, consumer);
  await jobs.clock.advance(2_000);
  expect(jobs.dropped()).toEqual(droppedCount(1));
  expect(await jobs.clock.run(jobs.admin.listTopics())).toEqual(["emails"]);
});

test.each(["create", "write", "describe"] as const)(
  "a job stays unfinished while its worker may not %s the dead-letter topic, and the error names the permissions",
  { tags: "slow" },
  async (operation) => {
    await using jobs = await queue({ "authorizer.class.name": "acl", "allow.everyone.if.no.acl.found": true });
    const { clock, admin } = jobs;
    await clock.run(admin.alterGroupConfigs("senders", { "share.delivery.count.limit": "2" }));
    const onTopic = { principal: "User:*", resourceType: "topic", resource: DEAD_LETTERS } as const;
    const denials = [{ ...onTopic, operation, deny: true }] as const;
    const noCreation = { principal: "User:*", resourceType: "cluster", resource: "kafka-cluster", operation: "alter" } as const;
    await clock.run(admin.createAcls([{ ...onTopic, operation: "all" }, ...denials, noCreation]));
    jobs.work({ retry: { attempts: 4, backoffMs: 10 }, eachRecord: fail });
    await clock.advance(200_000);
    expect(await jobs.left()).toBe(1);
    expect(jobs.errors.at(-1)).toContain(`may not ${operation} topic`);
    expect(jobs.errors.at(-1)).toContain(`ottla acl allow USER create,write topic:${DEAD_LETTERS}`);
    await clock.run(admin.deleteAcls(denials));
    await clock.advance(65_000);
    expect(await jobs.deadLetters()).toEqual(["mail"]);
    expect(await jobs.left()).toBe(0);
  },
);

test("a job is not dropped when workers die with it at the group's delivery limit", async () => {
  await using jobs = await queue();
  const { clock, nodes } = jobs;
  await clock.run(jobs.admin.alterGroupConfigs("senders", { "share.delivery.count.limit": "2" }));
  const attempts: number[] = [];
  for (let number = 0; number < 4; number++) {
    const host = nodes.machine(`worker-${number}`);
    void new Ottla({ bootstrap: BOOTSTRAP, host, logger: false }).consumer({ shareGroup: "senders", topics: ["emails"] }).run({
      eachRecord(_, { attempt }) {
        attempts.push(attempt);
        host.kill();
        return new Promise(() => {});
      },
    });
    await clock.advance(7_000);
  }
  expect(attempts).toEqual([1, 2, 3, 4]);
  expect(await jobs.left()).toBe(1);
});

test("a worker that could write to no topic at all writes its dead letter once it has the permissions", { tags: "slow" }, async () => {
  await using jobs = await queue({ "authorizer.class.name": "acl", "allow.everyone.if.no.acl.found": true });
  const { clock, admin } = jobs;
  const [everybody, onTopics] = [{ principal: "User:*" }, { resourceType: "topic", resource: "*" }] as const;
  const denial = { ...everybody, ...onTopics, operation: "write", deny: true } as const;
  const onlyAlter = { ...everybody, resourceType: "cluster", resource: "kafka-cluster", operation: "alter" } as const;
  await clock.run(admin.createAcls([{ ...everybody, ...onTopics, operation: "all" }, denial, onlyAlter]));
  jobs.work({ eachRecord: giveUp });
  await clock.advance(2_000);
  expect(jobs.errors).toEqual([expect.stringContaining(`create,write topic:${DEAD_LETTERS}`)]);
  await clock.run(admin.deleteAcls([denial]));
  await clock.advance(65_000);
  expect(await jobs.deadLetters()).toEqual(["mail"]);
});

test.each([
  ["fails", {}, { deadLetterTopic: "failed" }],
  ["cannot be decoded", { topics: [topic("emails", json())], onDecodeError: { deadLetterTopic: "failed" } }, {}],
])(
  "a consumer group creates a dead-letter topic whose records do not expire, for a record that %s",
  async (_, consumer: object, options) => {
    await using jobs = await queue({ "auto.create.topics.enable": true });
    await jobs.clock.run(
      jobs.ottla.consumer({ group: "readers", topics: ["emails"], until: "end", ...consumer }).run({ ...options, eachRecord: fail }),
    );
    expect(await jobs.deadLetters("failed")).toEqual(["mail"]);
    expect(await jobs.retentionOf("failed")).toContain("retention.ms=-1");
  },
);

test("a consumer stops, and no topic is created automatically, if the cluster rejects the settings of a dead-letter topic", async () => {
  await using jobs = await queue({ "auto.create.topics.enable": true });
  const { clock, admin } = jobs;
  using _ = vi
    .spyOn(Object.getPrototypeOf(admin), "createTopic")
    .mockRejectedValue(new ProtocolError("POLICY_VIOLATION", "At most 30 days"));
  const consume = () =>
    clock.run(jobs.ottla.consumer({ group: "g", topics: ["emails"], until: "end" }).run({ deadLetterTopic: "failed", eachRecord: fail }));
  await expect(consume()).rejects.toThrow(/At most 30 days.*Create it yourself/);
  expect(await clock.run(admin.listTopics())).toEqual(["emails"]);
  await clock.run(admin.createTopics([{ name: "failed", configs: { "retention.ms": "2592000000" } }]));
  await consume();
  expect(await jobs.deadLetters("failed")).toEqual(["mail"]);
});

test("a share group that another client has created skips the records of aborted transactions", async () => {
  await using jobs = await queue();
  const { clock, ottla } = jobs;
  const aborting = ottla.producer({ transactionalId: "relay" }).transaction(async (tx) => {
    await tx.send("emails", { value: "aborted" });
    throw new Error("abort");
  });
  await expect(clock.run(aborting)).rejects.toThrow("abort");
  await clock.run(jobs.admin.resetShareGroup("senders", [{ topic: "emails", partition: 0, offset: 0 }]));
  const seen: string[] = [];
  jobs.work({ eachRecord: ({ value }) => void seen.push(String(value)) });
  await clock.advance(2_000);
  expect(seen).toEqual(["mail"]);
});

test.each([
  ["grpc", "consumer"],
  ["grpc", "classic"],
  ["kafka", "consumer"],
  ["kafka", "classic"],
] as const)(
  "over %s, a pattern of a %s group reads default dead-letter topics only if it names them",
  { tags: "slow" },
  async (protocol, groupProtocol) => {
    await using jobs = await queue();
    const { clock } = jobs;
    await clock.run(jobs.admin.createTopic({ name: "ottla-dead-letters-emails", partitions: 1 }));
    await clock.run(jobs.ottla.producer().send("ottla-dead-letters-emails", { value: "dead" }));
    const client = jobs.nodes.client([protocol === "grpc" ? BOOTSTRAP : "node-1:9092"], { protocol });
    const read = [/emails/, /^.*s$/, /^x|emails/, /^x?\w/, /^ottla-dead-letters-/].map((topics, at) => {
      const values: string[] = [];
      void client.consumer({ group: `g${at}`, topics, groupProtocol }).run({ eachRecord: ({ value }) => void values.push(String(value)) });
      return values;
    });
    await clock.advance(20_000);
    expect(read).toEqual([["mail"], ["mail"], ["mail"], ["mail"], ["dead"]]);
    const toTheEnd = client.consumer({ group: "all", topics: /emails/, groupProtocol, until: "end" });
    expect((await clock.run(Array.fromAsync(toTheEnd))).map(({ topic }) => topic)).toEqual(["emails"]);
  },
);
