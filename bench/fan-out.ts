// What a consumer costs its broker when 10 and when 100 read one topic, each over its own connection: at the end of the log, through old
// records, and as members of one group.
import { join } from "node:path";
import { type Consumer, type ConsumerRecord, Ottla } from "@ottla/client";
import { NodeProcess } from "../test/rigs/node-process.ts";
import { benchOptions } from "./support/options.ts";
import { usage } from "./support/process-usage.ts";
import { line, machine } from "./support/report.ts";
import { throughput } from "./support/run-ottla.ts";

const OLD_RECORDS = 10_000;
const { rounds, directory } = await benchOptions();
console.log(machine());
await using node = await NodeProcess.start({ dataDir: join(directory, "ottla"), settings: { "grpc.listeners": "127.0.0.1:0" } });
await using ottla = new Ottla({ bootstrap: node.bootstrap });
const producer = ottla.producer({ lingerMs: 0 });
await throughput(node.bootstrap, ["produce", "--topic", "old", "--records", String(OLD_RECORDS)]);

/** Consumers that count the records that they get together. */
class Consumers implements AsyncDisposable {
  readonly #clients: Ottla[];
  readonly #runs: Promise<unknown>[];
  #missing = 0;
  #onComplete = (): void => {};

  constructor(count: number, create: (client: Ottla) => Consumer<ConsumerRecord>) {
    this.#clients = Array.from({ length: count }, () => new Ottla({ bootstrap: node.bootstrap }));
    this.#runs = this.#clients.map((client) =>
      create(client).run({
        eachBatch: ({ records }) => {
          this.#missing -= records.length;
          if (this.#missing <= 0) this.#onComplete();
        },
      }),
    );
  }

  /** Resolves when so many more records have arrived. */
  received(records: number): Promise<void> {
    this.#missing = records;
    return new Promise((resolve) => (this.#onComplete = resolve));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#clients.map((client) => client.close()), ...this.#runs]);
  }
}

// The first pass lets the node compile its code.
for (const count of [30, 10, 100]) {
  const figures = {
    "each gets every new record": await lone(count, false),
    "they share 100 partitions": await lone(count, true),
    [`each reads ${OLD_RECORDS} old records`]: await backlog(count),
  };
  if (count === 30) continue;
  for (const [what, values] of Object.entries(figures))
    console.log(line(`${count} consumers, ${what}: server CPU per delivered record`, values, "µs", 1));
}

/** Sends one record at a time, and waits until it is delivered. */
async function lone(count: number, isGroup: boolean): Promise<number[]> {
  const topic = `new-${count}-${isGroup}`;
  const partitions = isGroup ? 100 : 6;
  const copies = isGroup ? 1 : count;
  const records = isGroup ? 1_000 : 10_000 / count;
  await ottla.admin().createTopic({ name: topic, partitions });
  await using consumers = new Consumers(count, (client) =>
    isGroup ? client.consumer({ group: topic, topics: [topic] }) : client.consumer({ assign: [topic], offsetReset: "earliest" }),
  );
  const values: number[] = [];
  // In the first round the consumers connect and join.
  for (let round = 0; round <= rounds; round += 1) {
    const micros = await serverMicros(async () => {
      for (let sent = 0; sent < records; sent += 1)
        await Promise.all([consumers.received(copies), producer.send(topic, { value: "x".repeat(100), partition: sent % partitions })]);
    });
    if (round > 0) values.push(micros / (records * copies));
  }
  return values;
}

async function backlog(count: number): Promise<number[]> {
  const values: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    await using consumers = new Consumers(count, (client) => client.consumer({ assign: ["old"], offsetReset: "earliest" }));
    values.push((await serverMicros(() => consumers.received(count * OLD_RECORDS))) / (count * OLD_RECORDS));
  }
  return values;
}

async function serverMicros(work: () => Promise<void>): Promise<number> {
  const [before] = await Promise.all([usage(node.pid), work()]);
  return 1e6 * ((await usage(node.pid)).cpuSeconds - before.cpuSeconds);
}
