import type { Ottla } from "@ottla/client";
import type { DialledConnection } from "@ottla/host";
import { kafka } from "@ottla/protocol";
import { limitOnLinksMs } from "../cluster/link-scenario.ts";
import { SESSION_TIMEOUT_MS } from "../cluster/settings.ts";
import { withLateRequests } from "../faults/late-requests.ts";
import type { Scenario } from "../scenario.ts";
import { skippingDamage } from "./damaged-offsets.ts";
import { RestartingProgram, type RestartingProgramOptions } from "./restarting-program.ts";

export const PROCESSOR_GROUP = "processors";
/** The topic of the results. */
export const RESULTS_TOPIC = "payments";
/** When a processor dies in a transaction, readers of the results wait until the transaction times out. */
export const TRANSACTION_TIMEOUT_MS = 5_000;
const LONG_TRANSACTION_TIMEOUT_MS = 3 * SESSION_TIMEOUT_MS;
/** Long enough for the session to expire, and for the next owner of the partitions to begin. */
const STALL_MS = { min: SESSION_TIMEOUT_MS + 2_000, max: 2 * SESSION_TIMEOUT_MS };
/** One in this many of the requests that finish a transaction is stalled. */
const STALL_ODDS = 8;
const LATE_REQUEST_ODDS = 30;

export function transactionTimeoutMsOf(scenario: Scenario): number {
  return scenario.kafka?.hasLongTransactions === true ? LONG_TRANSACTION_TIMEOUT_MS : TRANSACTION_TIMEOUT_MS;
}

interface ProcessorOptions extends RestartingProgramOptions {
  /** On fast links. */
  readonly transactionTimeoutMs: number;
}

/**
 * A simulated consumer group member that writes one result for each record, exactly once. At times it fails, is closed and starts again, or
 * loses its connection in the middle of a transaction.
 */
export class Processor extends RestartingProgram<ProcessorOptions> {
  constructor(options: ProcessorOptions) {
    super(options, "process"); // the prefix of this program's error messages
  }

  /** At times disconnects the machine beyond its session, just before the offsets of a transaction or its commit are sent. */
  stallAtTimes(request: readonly Uint8Array[]): void {
    const { host, random, cutOff } = this.options;
    const { apiKey } = kafka.decodeRequestHeader(Buffer.concat(request));
    if (apiKey !== kafka.apis.txnOffsetCommit.key && apiKey !== kafka.apis.endTxn.key) return;
    if (this.faultsEnded || random.below(STALL_ODDS) > 0) return;
    cutOff(true);
    host.clock.after(STALL_MS.min + random.below(STALL_MS.max - STALL_MS.min), () => cutOff(false));
  }

  withLateRequests(connection: DialledConnection): DialledConnection {
    const { host, random } = this.options;
    return withLateRequests(connection, { clock: host.clock, random, odds: LATE_REQUEST_ODDS, isEnabled: () => !this.faultsEnded });
  }

  /** Processes the remaining records, up to the end of the topic. */
  async finish(): Promise<void> {
    await this.connect(`${this.options.name}.last`, (ottla) => processAll(ottla, this.options));
  }

  /**
   * Processes records until the program is stopped, or until the time `leavesAtMs`. The base class then calls it again with a new client,
   * unless stopped.
   */
  protected async work(ottla: Ottla, _clientId: string, leavesAtMs: number): Promise<void> {
    const { host, random } = this.options;
    const leaving = new AbortController();
    const signal = AbortSignal.any([this.stopping, leaving.signal]);
    await processAll(ottla, this.options, signal, async () => {
      if (this.faultsEnded) return;
      if (random.below(100) === 0) throw new Error("the processor fails on purpose");
      if (random.below(100) === 0) await this.loseConnection(2 * TRANSACTION_TIMEOUT_MS);
      if (host.clock.monotonicMs() > leavesAtMs) leaving.abort();
    });
  }
}

/**
 * Writes a result for each record, which is the record's partition, offset and leader epoch, into the partition of the same number. Skips
 * records that are damaged in every copy.
 * @param signal stops the consumer; without a signal it stops at the end of the topic
 * @param afterEach called after each record, within its transaction
 */
async function processAll(
  ottla: Ottla,
  { topic, member, transactionTimeoutMs, roundTripMs }: ProcessorOptions,
  signal?: AbortSignal,
  afterEach?: () => Promise<void>,
): Promise<void> {
  const end = signal === undefined ? { until: "end" as const } : { signal };
  await using consumer = ottla.consumer({ group: PROCESSOR_GROUP, topics: [topic], offsetReset: "earliest", ...member, ...end });
  await skippingDamage(consumer, topic, () =>
    consumer.runExactlyOnce({
      transactionTimeoutMs: limitOnLinksMs(transactionTimeoutMs, roundTripMs),
      async eachRecord({ partition, offset, leaderEpoch }, tx) {
        void tx.send(RESULTS_TOPIC, { value: `${partition}-${offset}-${leaderEpoch}`, partition });
        await afterEach?.();
      },
    }),
  );
}
