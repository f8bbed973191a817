import type { ClientContext } from "@ottla/client/internal";
import { delay, onAbort } from "@ottla/runtime";
import { DEFAULT_TIMEOUT_MS, type Executor } from "../sql/executor.ts";
import { OutboxRows, type OutboxStatus } from "./rows.ts";

/**
 * A row that waits this long is reported. With the default `transactionTimeoutMs`, a relay that has died is replaced much sooner, so a
 * failover causes no report.
 */
export const OVERDUE_MS = 60_000;

const GAUGES = [
  ["ottla.outbox.waiting", "{row}", "Rows that are not sent yet.", ({ waiting }: OutboxStatus) => waiting],
  ["ottla.outbox.parked", "{row}", "Rows that the cluster has rejected.", ({ parked }: OutboxStatus) => parked],
  ["ottla.outbox.age", "s", "The age of the oldest waiting row.", ({ oldestAgeMs }: OutboxStatus) => oldestAgeMs / 1000],
] as const;

/**
 * Logs an error about rows that are parked or have waited too long, even in a process that runs no relay. It stops when the client is
 * closed.
 */
export class Monitor<Tx> {
  readonly #client: ClientContext;
  readonly #sql: Executor<Tx>;
  #isWatching = false;
  #isCheckDue = false;

  constructor(client: ClientContext, sql: Executor<Tx>) {
    this.#client = client;
    this.#sql = sql;
  }

  status(): Promise<OutboxStatus> {
    const { clock } = this.#client.cluster.host;
    return this.#sql.timed(clock, DEFAULT_TIMEOUT_MS, (tx) => new OutboxRows(this.#sql).status(tx, clock.wallMs()));
  }

  exportMetrics(): void {
    const { telemetry, cluster } = this.#client;
    if (telemetry === null) return;
    const attributes = { "db.collection.name": this.#sql.tables.outbox.replaceAll(this.#sql.syntax.quote, "") };
    let shared: Promise<OutboxStatus> | null = null;
    for (const [name, unit, description, valueOf] of GAUGES) {
      const gauge = telemetry.meter.createObservableGauge(name, { unit, description });
      const observe: Parameters<typeof gauge.addCallback>[0] = async (result) =>
        result.observe(valueOf(await (shared ??= this.status().finally(() => (shared = null)))), attributes);
      gauge.addCallback(observe);
      onAbort(cluster.closing, () => gauge.removeCallback(observe));
    }
  }

  /** Checks the outbox once a minute from now on, until the outbox is empty or a check fails. */
  checkLater(): void {
    this.#isCheckDue = true;
    if (this.#isWatching) return;
    this.#isWatching = true;
    // An error is ignored. Either the client is closed, or the database is down, which the code that uses the database reports.
    void this.#watch()
      .catch(() => {})
      .finally(() => (this.#isWatching = false));
  }

  async #watch(): Promise<void> {
    const { host, closing } = this.#client.cluster;
    while (this.#isCheckDue) {
      await delay(host.clock, OVERDUE_MS, closing);
      this.#isCheckDue = false;
      const status = await this.status();
      this.#isCheckDue ||= status.waiting + status.parked > 0;
      this.#report(status);
    }
  }

  #report(status: OutboxStatus): void {
    const { logger } = this.#client.cluster;
    const { outbox } = this.#sql.tables;
    if (status.parked > 0)
      logger.error(
        { ...status },
        `${outbox} has ${status.parked} parked rows: fix what their column "error" says, and call outbox.retryParked()`,
      );
    if (status.oldestAgeMs >= OVERDUE_MS)
      logger.error(
        { ...status },
        `${status.waiting} rows wait in ${outbox}, the oldest for ${Math.round(status.oldestAgeMs / 1000)} s. Check that a process calls outbox.run()`,
      );
  }
}
