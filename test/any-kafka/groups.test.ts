import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { Ottla, type GroupConsumerOptions } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { expect, onTestFinished, test } from "vitest";
import { fetchKafka } from "../rigs/kafka/jars.ts";
import { SMALL_JVM } from "../rigs/kafka/kafka-process.ts";
import { bootstrap, createTopic, isLong, kafkajs, uniqueName, version, withKafkajsAdmin } from "./rig/cluster.ts";

const PARTITIONS = 6;
const hasConsumerProtocol = !version.startsWith("3.");
const isApacheKafka = /^\d/.test(version);
const javaAssignors = { "cooperative-sticky": "CooperativeStickyAssignor", range: "RangeAssignor" };

/** A line of the output of Kafka's VerifiableConsumer. */
interface JavaEvent {
  readonly name: string;
  readonly value?: string;
  readonly partitions?: readonly { readonly partition: number }[];
}

interface Pod {
  /** The numbers of the partitions that it has. */
  readonly partitions: () => number[];
  readonly close: () => Promise<void>;
}

/** A group that reads a topic while numbered records are written to it. */
class Service {
  readonly group = uniqueName("groups");
  readonly topic: string;
  readonly processed: number[] = [];
  readonly lost: number[] = [];
  #sentCount = 0;
  #isSending = true;
  readonly #sending: Promise<void>;

  private constructor(topic: string) {
    this.topic = topic;
    this.#sending = this.#send();
    onTestFinished(() => this.#stopSending());
  }

  static async start(): Promise<Service> {
    return new Service(await createTopic("groups", PARTITIONS));
  }

  ottlaPod(options: Partial<GroupConsumerOptions> = {}): Pod & { readonly topics: () => Promise<string[]> } {
    const ottla = new Ottla({ bootstrap, protocol: "kafka", logger: silentLogger });
    const held = new Set<number>();
    const consumer = ottla.consumer({
      group: this.group,
      topics: [this.topic],
      onAssigned: (partitions) => partitions.forEach(({ partition }) => held.add(partition)),
      onRevoked: (partitions) => partitions.forEach(({ partition }) => held.delete(partition)),
      onLost: (partitions) => partitions.forEach(({ partition }) => held.delete(partition) && this.lost.push(partition)),
      ...options,
    });
    const running = consumer.run({ eachRecord: ({ value }) => void this.processed.push(Number(String(value))) });
    const close = async (): Promise<void> => {
      await consumer.close();
      await running;
      await ottla.close();
    };
    onTestFinished(close);
    const topics = async () => [...new Set((await consumer.assignment()).map(({ topic }) => topic))];
    return { partitions: () => [...held], topics, close };
  }

  async kafkajsPod(): Promise<Pod> {
    const consumer = kafkajs.consumer({ groupId: this.group, heartbeatInterval: 200, maxWaitTimeInMs: 100 });
    let held: number[] = [];
    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => (held = payload.memberAssignment[this.topic] ?? []));
    onTestFinished(() => consumer.disconnect());
    await consumer.subscribe({ topics: [this.topic], fromBeginning: true });
    await consumer.run({ eachMessage: ({ message }) => Promise.resolve(void this.processed.push(Number(String(message.value)))) });
    return { partitions: () => held, close: () => consumer.disconnect() };
  }

  javaPod(assignor: keyof typeof javaAssignors): Pod {
    const args = [
      ...[...SMALL_JVM, "-cp", `${fetchKafka(version)}/*`, "org.apache.kafka.tools.VerifiableConsumer", "--verbose"],
      ...["--bootstrap-server", bootstrap, "--topic", this.topic, "--group-id", this.group, "--group-protocol", "classic"],
      ...["--assignment-strategy", `org.apache.kafka.clients.consumer.${javaAssignors[assignor]}`],
    ];
    const child = spawn("java", args, { stdio: ["ignore", "pipe", "ignore"] });
    const closed = once(child, "close");
    const held = new Set<number>();
    createInterface(child.stdout).on("line", (line) => {
      const { name, value, partitions = [] } = line.startsWith("{") ? (JSON.parse(line) as JavaEvent) : { name: "" };
      if (name === "record_data") this.processed.push(Number(value));
      if (name === "partitions_assigned") for (const { partition } of partitions) held.add(partition);
      if (name === "partitions_revoked") for (const { partition } of partitions) held.delete(partition);
    });
    const close = async (): Promise<void> => {
      child.kill();
      await closed;
    };
    onTestFinished(close);
    return { partitions: () => [...held], close };
  }

  /** Waits until the pods have equal shares of all partitions, and have processed further records. */
  async settled(...pods: readonly Pod[]): Promise<void> {
    const shares = () => ({
      sizes: pods.map((pod) => pod.partitions().length),
      distinct: new Set(pods.flatMap((pod) => pod.partitions())).size,
    });
    await expect.poll(shares).toEqual({ sizes: pods.map(() => PARTITIONS / pods.length), distinct: PARTITIONS });
    const count = this.#sentCount + PARTITIONS;
    await expect.poll(() => this.#missing(count)).toEqual([]);
  }

  /** The assignor of a classic group. */
  async assignor(): Promise<string | undefined> {
    return withKafkajsAdmin(async (admin) => (await admin.describeGroups([this.group])).groups[0]?.protocol);
  }

  /** Waits until every record is processed.
   * @returns how many were processed twice */
  async finish(): Promise<number> {
    await this.#stopSending();
    await expect.poll(() => this.#missing(this.#sentCount)).toEqual([]);
    return this.processed.length - this.#sentCount;
  }

  #missing(count: number): number[] {
    const processed = new Set(this.processed);
    return Array.from({ length: count }, (_, number) => number).filter((number) => !processed.has(number));
  }

  async #send(): Promise<void> {
    await using ottla = new Ottla({ bootstrap, protocol: "kafka" });
    const producer = ottla.producer({ lingerMs: 50 });
    while (this.#isSending) {
      await producer.send(this.topic, { value: String(this.#sentCount), partition: this.#sentCount % PARTITIONS });
      this.#sentCount++;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  async #stopSending(): Promise<void> {
    this.#isSending = false;
    await this.#sending;
  }
}

const kinds: Partial<GroupConsumerOptions>[] = [
  { groupProtocol: "classic" },
  ...(isLong ? [{ groupProtocol: "classic", assignor: "range" } as const] : []),
  ...(hasConsumerProtocol ? [{ groupProtocol: "consumer" } as const] : []),
];

test.each(kinds)("members with %o join and leave, and each record is processed once", async (options) => {
  const service = await Service.start();
  const first = service.ottlaPod(options);
  await service.settled(first);
  const second = service.ottlaPod(options);
  await service.settled(first, second);
  await first.close();
  await service.settled(second);
  expect(await service.finish()).toBe(0);
  expect(service.lost).toEqual([]);
});

test.each(isLong ? kinds : [])("a member with %o follows the topics that match its pattern", async (options) => {
  const service = await Service.start();
  const pod = service.ottlaPod({ ...options, topics: new RegExp(`^${service.topic}`) });
  await service.settled(pod);
  const added = await createTopic(service.topic, 1);
  await expect.poll(() => pod.topics()).toContain(added);
  await withKafkajsAdmin((admin) => admin.deleteTopics({ topics: [added] }));
  await expect.poll(() => pod.topics()).toEqual([service.topic]);
  expect(await service.finish()).toBe(0);
});

test.each(isLong ? kinds : [])(
  "a static member with %o gets its partitions back, or releases them with returns: false",
  async (options) => {
    const service = await Service.start();
    const [first, other] = [service.ottlaPod({ ...options, instanceId: "a" }), service.ottlaPod({ ...options, instanceId: "b" })];
    await service.settled(first, other);
    const before = first.partitions().sort((a, b) => a - b);
    await first.close();
    const restarted = service.ottlaPod({ ...options, instanceId: "a", returns: false });
    await service.settled(restarted, other);
    expect(restarted.partitions().sort((a, b) => a - b)).toEqual(before);
    await restarted.close();
    await service.settled(other);
    expect(await service.finish()).toBe(0);
  },
);

test.each(kinds)("members with %o and until: end stop after a transaction's marker", async (options) => {
  const [topic, group] = [await createTopic("groups", PARTITIONS), uniqueName("groups")];
  await using ottla = new Ottla({ bootstrap, protocol: "kafka" });
  const producer = ottla.producer({ transactionalId: group });
  await producer.transaction((tx) => [0, 1, 2].forEach((partition) => void tx.send(topic, { value: "v", partition })));
  // Kafka writes the markers after it has confirmed the commit.
  await ottla.consumer({ assign: [topic], offsetReset: "earliest", count: 3 }).run({ eachRecord: () => {} });
  const read: number[] = [];
  const member = async (): Promise<void> => {
    await using consumer = ottla.consumer({ group, topics: [topic], until: "end", ...options });
    for await (const { partition } of consumer) read.push(partition);
  };
  await Promise.all([member(), member()]);
  expect(read.sort((a, b) => a - b)).toEqual([0, 1, 2]);
});

test.each(kinds)("a member with %o and until: end stops although its pattern matches Kafka's own topics", async (options) => {
  const [topic, group] = [await createTopic("groups", 1), uniqueName("groups")];
  await using ottla = new Ottla({ bootstrap, protocol: "kafka" });
  await ottla.producer().send(topic, { value: "v" });
  await ottla.consumer({ group: `${group}-before`, topics: [topic], until: "end", ...options }).run({ eachRecord: () => {} });
  const read = new Set<string>();
  const topics = new RegExp(`^(${topic}|__consumer_offsets)$`);
  for await (const record of ottla.consumer({ group, topics, until: "end", ...options })) read.add(record.topic);
  expect([...read]).toEqual([topic]);
});

test("a service moves from kafkajs one pod at a time with the default options, and loses no record", async () => {
  const service = await Service.start();
  const [oldFirst, oldSecond] = await Promise.all([service.kafkajsPod(), service.kafkajsPod()]);
  await service.settled(oldFirst, oldSecond);
  const first = service.ottlaPod();
  await service.settled(oldFirst, oldSecond, first);
  await oldFirst.close();
  const second = service.ottlaPod();
  await service.settled(oldSecond, first, second);
  await oldSecond.close();
  await service.settled(first, second);
  await service.finish();
  expect(await service.assignor()).toBe("cooperative-sticky");
  expect(service.lost).toEqual([]);
});

test("kafkajs joins a group that this client leads", async () => {
  const service = await Service.start();
  const leader = service.ottlaPod({ assignor: "RoundRobinAssigner" });
  await service.settled(leader);
  await service.settled(leader, await service.kafkajsPod());
  expect(await service.finish()).toBe(0);
});

test.each(isLong && hasConsumerProtocol ? (["cooperative-sticky", "RoundRobinAssigner"] as const) : [])(
  "a classic group with %s changes to the consumer protocol and back, one pod at a time",
  async (assignor) => {
    const service = await Service.start();
    const classic = service.ottlaPod({ assignor });
    await service.settled(classic);
    const converting = service.ottlaPod({ groupProtocol: "consumer" });
    await service.settled(classic, converting);
    await classic.close();
    await service.settled(converting);
    const rolledBack = service.ottlaPod({ assignor });
    await service.settled(converting, rolledBack);
    await converting.close();
    await service.settled(rolledBack);
    expect([await service.finish(), service.lost]).toEqual([0, []]);
  },
);

const sharedWithJava = isLong ? (["cooperative-sticky", "range"] as const) : (["cooperative-sticky"] as const);

test.each(isApacheKafka ? sharedWithJava : [])("Java's consumer shares a group with %s, as follower and as leader", async (assignor) => {
  const service = await Service.start();
  const leader = service.ottlaPod({ assignor, groupProtocol: "classic" });
  await service.settled(leader);
  const java = service.javaPod(assignor);
  await service.settled(leader, java);
  await leader.close();
  await service.settled(java);
  await service.settled(java, service.ottlaPod());
  await service.finish();
  expect([await service.assignor(), service.lost]).toEqual([assignor, []]);
});

test.each(isLong && hasConsumerProtocol ? ["consumer" as const] : [])(
  "kafkajs joins a group with the %s protocol, and outlives its members",
  async (groupProtocol) => {
    const service = await Service.start();
    const first = service.ottlaPod({ groupProtocol });
    await service.settled(first);
    const old = await service.kafkajsPod();
    await service.settled(first, old);
    await first.close();
    await service.settled(old);
    await service.finish();
  },
);
