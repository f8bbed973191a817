import { Ottla } from "@ottla/client";
import { memoryHost, type MemoryHost, type Session, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { encodeBatchSync, errors, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";

// Producers before Kafka 4.0 keep their epoch from one transaction to the next. A power failure takes the end of one when a topic is not
// synced.

const { apis } = kafka;
const topic = "t";
const config = {
  "data.dir": "/data",
  listeners: "node:9092",
  "grpc.listeners": "node:9093",
  "node.listeners": "node:9095",
  "http.listeners": "",
};

/** A node, and the connection of a producer that speaks Kafka's protocol. */
class Rig {
  #host: MemoryHost = memoryHost({ hostName: "node" });
  #node: Node | null = null;
  #connection: { session: Session; chunks: AsyncIterator<Uint8Array> } | null = null;
  #producer = { transactionalId: "classic", producerId: -1, producerEpoch: -1 };
  readonly #sequences = new Map<number, number>();

  static async start(): Promise<Rig> {
    const rig = new Rig();
    await rig.#begin();
    const ottla = rig.#client();
    await rig.#run(ottla.admin().createTopic({ name: topic, partitions: 2 }));
    await rig.#run(ottla.close());
    const asked = { transactionalId: "classic", transactionTimeoutMs: 60_000 };
    const { producerId, producerEpoch } = await rig.#ask(apis.initProducerId, 1, asked);
    rig.#producer = { transactionalId: "classic", producerId, producerEpoch };
    return rig;
  }

  async add(partition: number): Promise<void> {
    const topics = [{ name: topic, partitions: [partition] }];
    const { resultsByTopic } = await this.#ask(apis.addPartitionsToTxn, 1, { ...this.#producer, topics, transactions: [] });
    expect(resultsByTopic).toMatchObject([{ resultsByPartition: [{ partitionErrorCode: 0 }] }]);
  }

  async send(partition: number, value: string): Promise<void> {
    expect(await this.sendAll(value, partition)).toEqual([0]);
  }

  /** Sends the value to several partitions in one request.
   * @returns their error codes */
  async sendAll(value: string, ...partitions: number[]): Promise<number[]> {
    const { transactionalId, ...producer } = this.#producer;
    const timestamp = this.#host.clock.wallMs();
    const partitionData = partitions.map((index) => {
      const baseSequence = this.#sequences.get(index) ?? 0;
      const records = encodeBatchSync([{ key: null, value: Buffer.from(value), timestamp }], {
        ...producer,
        baseSequence,
        isTransactional: true,
      });
      return { index, records };
    });
    const topicData = [{ name: topic, partitionData }];
    const { responses } = await this.#ask(apis.produce, 7, { transactionalId, acks: -1, timeoutMs: 5_000, topicData });
    const answers = responses.flatMap(({ partitionResponses }) => partitionResponses);
    for (const { index, errorCode } of answers) if (errorCode === 0) this.#sequences.set(index, (this.#sequences.get(index) ?? 0) + 1);
    return answers.map(({ errorCode }) => errorCode);
  }

  async end(committed: boolean): Promise<void> {
    expect(await this.#ask(apis.endTxn, 1, { ...this.#producer, committed })).toMatchObject({ errorCode: 0 });
  }

  /** From now on records and ends of transactions are not synced. */
  async relax(): Promise<void> {
    const ottla = this.#client();
    await this.#run(ottla.admin().alterConfigs([{ resource: { topic }, set: { "flush.policy": "os" } }]));
    await this.#run(ottla.close());
  }

  /** Ends the node, and starts it again.
   * @param power whether what was not synced is lost */
  async restart({ power }: { power: boolean }): Promise<void> {
    if (power) this.#host.crash();
    else this.#host.kill();
    this.#host = this.#host.restart();
    this.#connection = null;
    await this.#begin();
  }

  /** What readers of committed records get. */
  async committed(): Promise<string[]> {
    const ottla = this.#client();
    const consumer = ottla.consumer({ assign: [{ topic, offset: "beginning" }], until: "end" });
    const values: string[] = [];
    await this.#run(consumer.run({ eachRecord: ({ value }) => void values.push(String(value)) }));
    await this.#run(ottla.close());
    return values;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#connection?.session.close();
    if (this.#node) await this.#run(this.#node.close());
  }

  async #begin(): Promise<void> {
    this.#node = await this.#run(Node.start({ host: this.#host, config, logger: silentLogger }));
  }

  #client(): Ottla {
    return new Ottla({ bootstrap: ["node:9093"], host: this.#host, logger: silentLogger });
  }

  #run<T>(promise: Promise<T>): Promise<T> {
    return this.#host.clock.run(promise);
  }

  async #ask<Written, Read>(api: kafka.Api<unknown, never, Written, Read>, version: number, request: Written): Promise<Read> {
    const { session, chunks } = (this.#connection ??= await this.#dial());
    const parts = kafka.encodeRequest(api, version, { correlationId: 1, clientId: "classic", unknownTags: [] }, request);
    const size = Buffer.alloc(4);
    size.writeInt32BE(parts.reduce((sum, part) => sum + part.length, 0));
    await session.send([Buffer.concat([size, ...parts])]);
    let received = Buffer.alloc(0);
    while (received.length < 4 || received.length < 4 + received.readInt32BE()) {
      const { value, done } = await this.#run(chunks.next());
      if (done) throw new Error(`The connection ended without an answer to ${api.name}`);
      received = Buffer.concat([received, value]);
    }
    return kafka.decodeResponse(api, version, received.subarray(4)).body;
  }

  async #dial(): Promise<{ session: Session; chunks: AsyncIterator<Uint8Array> }> {
    const address = { host: "node", port: 9092 };
    const session = await this.#run(this.#host.network.dialBytes(address, new AbortController().signal));
    return { session, chunks: session.frames[Symbol.asyncIterator]() };
  }
}

test.each([
  { first: true, second: false, read: ["one"] },
  { first: false, second: true, read: ["two"] },
  { first: true, second: true, read: ["one", "two"] },
])(
  "a transaction whose marker was lost in a power failure does not take the next transaction's outcome ($first, then $second)",
  async ({ first, second, read }) => {
    await using rig = await Rig.start();
    await rig.add(0);
    await rig.send(0, "one");
    await rig.relax();
    await rig.end(first);
    await rig.add(0);
    await rig.restart({ power: true });
    await rig.send(0, "two");
    await rig.end(second);
    expect(await rig.committed()).toEqual(read);
  },
);

test("an aborted transaction whose marker was lost stays aborted when the next one commits without a record in the partition", async () => {
  await using rig = await Rig.start();
  await rig.add(0);
  await rig.send(0, "one");
  await rig.relax();
  await rig.end(false);
  await rig.add(0);
  await rig.restart({ power: true });
  await rig.end(true);
  expect(await rig.committed()).toEqual([]);
});

test("a transaction continues after a restart in a partition that the previous transaction did not use", async () => {
  await using rig = await Rig.start();
  for (const partition of [0, 1, 1]) {
    await rig.add(partition);
    await rig.send(partition, `${partition}`);
    await rig.end(true);
  }
  await rig.add(0);
  await rig.send(0, "begun");
  await rig.restart({ power: false });
  await rig.send(0, "gone on");
  await rig.end(true);
  expect((await rig.committed()).toSorted()).toEqual(["0", "1", "1", "begun", "gone on"]);
});

test("a Produce request fails only for the partitions that were not added to the transaction", async () => {
  await using rig = await Rig.start();
  await rig.add(1);
  expect(await rig.sendAll("one", 0, 1)).toEqual([errors.INVALID_TXN_STATE.code, 0]);
  await rig.end(true);
  expect(await rig.committed()).toEqual(["one"]);
});
