import { Ottla, type GroupConsumerOptions } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { expect, onTestFinished, test } from "vitest";
import { bootstrap, createTopic, isLong, kafkajs, uniqueName, version, withKafkajsAdmin } from "./rig/cluster.ts";

const PARTITIONS = 6;
const hasConsumerProtocol = !version.startsWith("3.");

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

  ottlaPod(options: Partial<GroupConsumerOptions> = {}): Pod {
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
    return { partitions: () => [...held], close };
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
