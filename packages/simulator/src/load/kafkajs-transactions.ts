import type { Ottla } from "@ottla/client";
import { delay } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import { type ProducedTransaction, tornTransactions } from "../history/whole-transactions.ts";
import { extraCopies, KafkajsClient, type KafkajsClientOptions } from "./kafkajs-client.ts";
import { TRANSACTION_TIMEOUT_MS } from "./processor.ts";
import { RestartingProgram, type RestartingProgramOptions } from "./restarting-program.ts";

export const RECEIPTS_TOPIC = "receipts";
/** Longer than the timeout of a request, so that a transaction can still commit after a request has timed out. */
export const RECEIPTS_TIMEOUT_MS = 2 * TRANSACTION_TIMEOUT_MS;
const SENDS_MAX = 3;
const RECORDS_MAX = 4;
const PAUSE_MAX_MS = 300;
const BREAK_ODDS = 8;
/** After a broken connection, a retry with other records under the same sequence number is rejected. This many in a row are no coincidence. */
const REJECTIONS_MAX = 12;

/** A transactional producer that behaves as that of kafkajs does (P27). It aborts after a failed send, and restarts if EndTxn fails. */
export class KafkajsTransactions extends RestartingProgram<RestartingProgramOptions & KafkajsClientOptions> {
  readonly #transactions: ProducedTransaction[] = [];
  readonly #violations: string[] = [];

  /** Call it only if the run has lost no records.
   * @param read the values that readers of committed records get at the end of the run */
  findings(read: readonly string[]): { kind: string; text: string }[] {
    const doubled = extraCopies(read, this.options.timesSent);
    const torn = tornTransactions(this.#transactions, new Set(read), false);
    // On slow links a transaction can outlast a SASL session, which this client does not renew.
    const mayBeIdle = this.options.roundTripMs > 0;
    const idle = mayBeIdle || this.#transactions.some(({ outcome }) => outcome === "committed") ? [] : ["no transaction has committed"];
    return [...doubled, ...torn, ...this.#violations, ...idle].slice(0, 5).map((text) => ({ kind: "P27", text: `P27: ${text}` }));
  }

  protected async work(_ottla: Ottla, clientId: string, leavesAtMs: number): Promise<void> {
    const { host, name } = this.options;
    using producer = new KafkajsClient({ ...this.options, clientId, breakOdds: BREAK_ODDS });
    await producer.initProducer(name, this.onLinksMs(RECEIPTS_TIMEOUT_MS));
    let rejections = 0;
    while (!this.stopping.aborted && host.clock.monotonicMs() < leavesAtMs) {
      const transaction: ProducedTransaction = { values: [], outcome: "aborted" };
      const serial = this.#transactions.push(transaction);
      try {
        await this.#sendRecords(producer, serial, transaction.values);
      } catch (error) {
        const isRejected = error instanceof ProtocolError && error.error === "OUT_OF_ORDER_SEQUENCE_NUMBER";
        if (isRejected && ++rejections === REJECTIONS_MAX)
          this.#violations.push(`aborts do not help: ${rejections} transactions up to number ${serial} were rejected as out of order`);
        await producer.endTransaction("abort");
        await this.countErrorAndPause(error);
        continue;
      }
      rejections = 0;
      transaction.outcome = "unknown";
      await producer.endTransaction("commit");
      transaction.outcome = "committed";
    }
  }

  /** @param sent gets each value before it is sent */
  async #sendRecords(producer: KafkajsClient, serial: number, sent: string[]): Promise<void> {
    const { host, random } = this.options;
    for (let sends = 1 + random.below(SENDS_MAX); sends > 0; sends--) {
      await delay(host.clock, random.below(PAUSE_MAX_MS));
      const count = random.below(2) === 0 ? 1 : 1 + random.below(RECORDS_MAX);
      const values = Array.from({ length: count }, (_, at) => `${serial}-${sent.length + at}`);
      sent.push(...values);
      await producer.send(values);
    }
  }
}
