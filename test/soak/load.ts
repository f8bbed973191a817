import assert from "node:assert";
import { Ottla, type OttlaOptions, type Producer } from "@ottla/client";
import { type Clock, messageOf } from "@ottla/host";
import { Orders } from "./orders.ts";
import { cleanUp, readAll, visit } from "./visit.ts";

const LIVE_KEYS = 10;
const ROUNDS_PER_REREAD = 10;
const VALUE = "x".repeat(1000);

type Access = Pick<OttlaOptions, "bootstrap" | "host" | "logger"> & { readonly protocol: "grpc" | "kafka" };

/** The work of one client, in rounds that are all alike. It checks its own records, in bounded memory. */
export class Load {
  readonly ottla: Ottla;
  readonly #access: Access;
  readonly #clock: Clock;
  readonly #orders: Orders;
  readonly #producer: Producer;
  readonly #topics: Readonly<Record<"tiered" | "compacted" | "lasting", string>>;
  #rounds = 0;
  #failedVisits = 0;

  constructor(access: Access, clock: Clock) {
    const { protocol } = access;
    this.#access = access;
    this.#clock = clock;
    this.ottla = new Ottla(access);
    this.#orders = new Orders(`${protocol}-orders`, this.ottla);
    this.#producer = this.ottla.producer({ compression: "none" });
    this.#topics = { tiered: `${protocol}-tiered`, compacted: `${protocol}-compacted`, lasting: `${protocol}-lasting` };
  }

  get summary(): string {
    return `${this.#access.protocol}: ${this.#rounds} rounds, ${this.#orders.sent} orders counted, ${this.#failedVisits} failed visits`;
  }

  async start(stateDirectory: string, localRetentionMs: number): Promise<void> {
    const { tiered, compacted, lasting } = this.#topics;
    await this.ottla.admin().createTopics([
      { name: tiered, partitions: 1, configs: { "remote.storage.enable": "true", "local.retention.ms": String(localRetentionMs) } },
      { name: compacted, partitions: 1, configs: { "cleanup.policy": "compact" } },
      { name: lasting, partitions: 1 },
    ]);
    await this.#orders.start({ ...this.#access, stateDirectory });
  }

  async round(): Promise<void> {
    await Promise.all([this.#orders.round(this.#clock), this.#visit(), this.#writeAndReread()]);
    this.#rounds += 1;
  }

  /** Every other visit has new connections. The rest use the lasting client, which has to forget them. */
  async #visit(): Promise<void> {
    const prefix = `${this.#access.protocol}-visit-`;
    const name = `${prefix}${this.#rounds}`;
    try {
      await using own = this.#rounds % 2 === 0 ? new Ottla({ ...this.#access, clientId: name }) : null;
      await visit(own ?? this.ottla, name, this.#topics.lasting, this.#rounds % 4 < 2 ? "classic" : "consumer");
      await cleanUp(this.ottla, prefix);
    } catch (error) {
      // A call may fail when its node is killed, but only rarely, and never with a wrong result.
      this.#failedVisits += 1;
      if (error instanceof assert.AssertionError || this.#failedVisits > 3 + this.#rounds / 50) throw error;
      console.log(`${name} failed: ${messageOf(error)}`);
    }
  }

  async #writeAndReread(): Promise<void> {
    const { tiered, compacted } = this.#topics;
    const round = this.#rounds;
    const record = { key: String(round), value: VALUE };
    await this.#producer.sendAll(compacted, [record, { key: String(round - LIVE_KEYS), value: null }]);
    const { offset } = await this.#producer.send(tiered, record);
    assert.equal(offset, round, `${tiered} has record ${round} at offset ${offset}`);
    if (round < LIVE_KEYS || round % ROUNDS_PER_REREAD !== 0) return;

    const newest = (length: number): string[][] => Array.from({ length }, (_, at) => [String(round - length + 1 + at), VALUE]);
    const table = new Map(await readAll(this.ottla, compacted));
    assert.deepEqual(
      [...table].filter(([, value]) => value !== null),
      newest(LIVE_KEYS),
    );
    const records = await readAll(this.ottla, tiered);
    // Retention may have deleted records during the read.
    const [start] = await this.ottla.admin().listOffsets([{ topic: tiered, partition: 0, at: "earliest" }]);
    assert(start !== undefined);
    assert.deepEqual(
      records.filter(([key]) => Number(key) >= start.offset),
      newest(round + 1 - start.offset),
    );
  }
}
