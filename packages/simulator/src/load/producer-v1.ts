import type { Ottla } from "@ottla/client";
import { delay } from "@ottla/host";
import { type ErrorName, type pb, ProtocolError } from "@ottla/protocol";
import type { TransactionsV1Connection } from "@ottla/testbed";
import { withLateRequests } from "../faults/late-requests.ts";
import { type ProducedTransaction, tornTransactions } from "../history/whole-transactions.ts";
import { TRANSACTION_TIMEOUT_MS } from "./processor.ts";
import { RestartingProgram, type RestartingProgramOptions } from "./restarting-program.ts";
import { RetryingConnection, type RetryingConnectionOptions } from "./retrying-connection.ts";

export const TRANSFERS_TOPIC = "transfers";
export const TRANSFERS_PARTITIONS = 2;
/** The transactional id, and the group for which it commits offsets. */
const ID = "transfers";
const input = { topic: TRANSFERS_TOPIC, partition: 0 };
const LATE_REQUEST_ODDS = 6;
const PAUSE_MAX_MS = 200;

type Options = RestartingProgramOptions & Omit<RetryingConnectionOptions, "isNamed" | "withFaults">;

/**
 * A producer with transactions v1 that keeps its epoch after aborts and retries, as Java's client up to 3.9 and librdkafka do. Many of its
 * requests arrive a second time, late. It checks that they act on no other transaction (T4).
 */
export class ProducerV1 extends RestartingProgram<Options> {
  readonly #coordinator: RetryingConnection;
  readonly #groupCoordinator: RetryingConnection;
  readonly #leaders: readonly RetryingConnection[];
  readonly #transactions: ProducedTransaction[] = [];
  readonly #violations: string[] = [];

  constructor(options: Options) {
    super(options, "transfer");
    const { host, random } = options;
    const late = { clock: host.clock, random, odds: LATE_REQUEST_ODDS, isEnabled: () => !this.stopping.aborted };
    const connect = (isNamed = true): RetryingConnection =>
      new RetryingConnection({ ...options, isNamed, withFaults: (each) => withLateRequests(each, late) });
    this.#coordinator = connect();
    this.#groupCoordinator = connect();
    // The batches of partition 0 go to any broker, which forwards them.
    this.#leaders = Array.from({ length: TRANSFERS_PARTITIONS }, (_, partition) => connect(partition > 0));
  }

  /** @param read the values that readers of committed records get at the end of the run */
  findings(read: readonly string[], mayLoseRecords: boolean): { kind: string; text: string }[] {
    const torn = tornTransactions(this.#transactions, new Set(read), mayLoseRecords);
    return [...this.#violations, ...torn].slice(0, 5).map((text) => ({ kind: "T4", text: `T4: ${text}` }));
  }

  protected async work(ottla: Ottla): Promise<void> {
    try {
      const producer = await this.#coordinator.call((connection) => connection.initProducerId(ID, this.onLinksMs(TRANSACTION_TIMEOUT_MS)));
      for (let sequence = 0; !this.stopping.aborted; sequence++) {
        const offset = await this.#transact(producer, sequence);
        await this.#pause();
        await this.#checkIdle(ottla, producer, offset);
      }
    } finally {
      for (const connection of [this.#coordinator, this.#groupCoordinator, ...this.#leaders]) connection.close();
    }
  }

  /** Writes a record to each partition, and an offset.
   * @returns the offset; null if the transaction is aborted */
  async #transact(producer: pb.TransactionalProducer, sequence: number): Promise<number | null> {
    const { host, random } = this.options;
    const transaction: ProducedTransaction = { values: [], outcome: "aborted" };
    const serial = this.#transactions.push(transaction);
    for (const [partition, leader] of this.#leaders.entries()) {
      const place = { topic: TRANSFERS_TOPIC, partition };
      const record = { value: `${serial}-${partition}`, sequence, timestamp: host.clock.wallMs() };
      transaction.values.push(record.value);
      await send(this.#coordinator, (connection) => connection.addPartition(producer, place));
      await send(leader, (connection) => connection.produce(producer, place, record));
      await this.#pause();
    }
    await send(this.#coordinator, (connection) => connection.addOffsets(producer, ID));
    await send(this.#groupCoordinator, (connection) => connection.commitOffset(producer, ID, input, serial));
    await this.#pause();
    const how = random.below(3) === 0 ? "abort" : "commit";
    if (how === "commit") transaction.outcome = "unknown";
    await send(this.#coordinator, (connection) => connection.end(producer, how));
    if (how === "abort") return null;
    transaction.outcome = "committed";
    return serial;
  }

  /** Between two transactions none is open, and the group has the offset of the last one. */
  async #checkIdle(ottla: Ottla, { producerEpoch }: pb.TransactionalProducer, offset: number | null): Promise<void> {
    const admin = ottla.admin();
    const [[described], [committed]] = await Promise.all([admin.describeTransactions([ID]), admin.fetchGroupOffsets(ID, [input])]);
    if (described?.state === "ongoing" && described.producerEpoch === producerEpoch)
      this.#violations.push(`a transaction is open after transaction ${this.#transactions.length}, although the producer has begun none`);
    if (offset !== null && committed?.offset !== offset)
      this.#violations.push(`a transaction has committed offset ${offset}, and the group has ${committed?.offset}`);
  }

  #pause(): Promise<void> {
    const { host, random } = this.options;
    return delay(host.clock, random.below(PAUSE_MAX_MS));
  }
}

function send(to: RetryingConnection, request: (connection: TransactionsV1Connection) => Promise<ErrorName>): Promise<void> {
  return to.call(async (connection) => {
    const error = await request(connection);
    if (error !== "NONE") throw new ProtocolError(error, `A request of a transaction has failed with ${error}`);
  });
}
