import {
  type Clock,
  coalescedTimer,
  type Disk,
  getOrCreate,
  type Logger,
  messageOf,
  type Metric,
  type RevocationList,
  type Timer,
} from "@ottla/host";
import { configOfListener, type NodeConfig } from "@ottla/settings";
import { Keystore } from "./keystore.ts";
import { type AdvertisedHost, certificateWarnings } from "./why-refused.ts";

/** How often the files are read again. */
const REFRESH_MS = 20_000;
const DAY_MS = 86_400_000;
/** A warning is logged once a day for a certificate that expires within this time. */
const WARN_BEFORE_EXPIRY_MS = 30 * DAY_MS;
/**
 * Revocation lists (CRLs), and certificates that are renewed automatically, are often valid for only a few days. So neither is warned of
 * until at most this fraction of its validity period is left.
 */
const WARN_FRACTION = 1 / 4;

/** The certificates of a node: reloads renewed files, and warns before a certificate expires. */
export class Certificates {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** The keystores by listener name. */
  readonly #keystores: ReadonlyMap<string, Keystore>;
  /** When the log last warned that a certificate or list is about to expire. */
  readonly #warnedMs = new WeakMap<Keystore | RevocationList, number>();
  /** The last logged problem of each keystore that cannot be read. */
  readonly #problems = new Map<Keystore, string>();
  #advertised: readonly AdvertisedHost[] = [];
  #timer: Timer | null = null;
  #closed = false;

  private constructor(clock: Clock, logger: Logger, keystores: ReadonlyMap<string, Keystore>) {
    this.#clock = clock;
    this.#logger = logger;
    this.#keystores = keystores;
    if (keystores.size === 0) return;
    this.#warnOfExpiry();
    this.#refreshLater();
  }

  /** @param listeners the names of all listeners of the node, and whether each needs a certificate
   * @throws Error naming the setting, when a listener that needs a certificate has none that can be used */
  static async open(
    config: NodeConfig,
    listeners: ReadonlyMap<string, boolean>,
    { disk, clock }: { readonly disk: Disk; readonly clock: Clock },
    logger: Logger,
  ): Promise<Certificates> {
    // Listeners without settings of their own get the same object from `configOfListener`, and so share one keystore.
    const opened = new Map<NodeConfig, Promise<Keystore | null>>();
    const keystores = new Map<string, Keystore>();
    for (const [name, needed] of listeners) {
      const listenerConfig = configOfListener(config, name);
      const opening = getOrCreate(opened, listenerConfig, () => Keystore.open(disk, listenerConfig));
      try {
        const keystore = await opening;
        if (keystore !== null) keystores.set(name, keystore);
        else if (needed)
          throw new Error(
            `The listener ${name} requires TLS but has no certificate; set ssl.keystore.location (\`ottla cert\` creates certificates)`,
          );
      } catch (error) {
        if (needed) throw error;
        logger.warn({ listener: name }, `The listener ${name} accepts only connections without TLS: ${messageOf(error)}`);
      }
    }
    return new Certificates(clock, logger, keystores);
  }

  /** @returns null if the listener has no certificate */
  of(listener: string): Keystore | null {
    return this.#keystores.get(listener) ?? null;
  }

  /** Warns of certificates that clients and other nodes will refuse, now and after each renewal.
   * @param advertised the hosts of the listeners that require TLS */
  checkAdvertisedHosts(advertised: readonly AdvertisedHost[]): void {
    this.#advertised = advertised;
    for (const keystore of new Set(this.#keystores.values())) this.#warnOfRefusals(keystore);
  }

  /**
   * The earliest expiry of the certificates, in milliseconds since the Unix epoch; null if there is none. A short-lived certificate counts
   * only once it is warned of, because the cluster's verdict knows only this time and not the validity period.
   */
  get earliestExpiryMs(): number | null {
    const ends = [...this.#keystores.values()].flatMap(({ certificate: { beginsMs, endsMs } }) => {
      const periodMs = warningPeriodMs(beginsMs, endsMs);
      return periodMs < WARN_BEFORE_EXPIRY_MS && this.#clock.wallMs() < endsMs - periodMs ? [] : endsMs;
    });
    return ends.length === 0 ? null : Math.min(...ends);
  }

  /** The Prometheus metrics of certificates and revocation lists. */
  samples(): Metric[] {
    return [
      ...this.#timeGauge(
        "ottla_certificate_start_timestamp_seconds",
        "When the certificate of a listener became valid, since the Unix epoch, in seconds.",
        ({ certificate }) => certificate.beginsMs,
      ),
      ...this.#timeGauge(
        "ottla_certificate_end_timestamp_seconds",
        "When the certificate of a listener expires, since the Unix epoch, in seconds.",
        ({ certificate }) => certificate.endsMs,
      ),
      ...this.#timeGauge(
        "ottla_revocation_list_end_timestamp_seconds",
        "When the first list of revoked certificates (ssl.crl.location) of a listener expires, since the Unix epoch, in seconds.",
        ({ revocations }) => Math.min(...(revocations?.lists ?? []).map((list) => list.endsMs)),
      ),
    ];
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  /** Builds a gauge with a time for each listener.
   * @param timeMs returns Infinity for a listener that has no such time
   * @returns an empty list if no listener has one */
  #timeGauge(name: string, help: string, timeMs: (keystore: Keystore) => number): Metric[] {
    const values = [...this.#keystores]
      .map(([listener, keystore]) => ({ labels: { listener }, value: timeMs(keystore) / 1000 }))
      .filter(({ value }) => value !== Infinity);
    return values.length === 0 ? [] : [{ type: "gauge", name, help, values }];
  }

  #refreshLater(): void {
    if (this.#closed) return;
    this.#timer = coalescedTimer(this.#clock, REFRESH_MS, () => {
      void this.#refresh().then(() => this.#refreshLater());
    });
  }

  async #refresh(): Promise<void> {
    for (const keystore of new Set(this.#keystores.values())) {
      try {
        const change = await keystore.refresh();
        const { subject, endsOn } = keystore.certificate;
        if (change?.hasNewKeys) {
          this.#logger.info({ subject }, `Loaded a renewed certificate, which expires on ${endsOn}`);
          this.#warnOfRefusals(keystore);
        }
        if (change !== null && change.closedConnections !== null)
          this.#logger.info({}, `Loaded changed certificate revocation lists; connections closed as a result: ${change.closedConnections}`);
        this.#problems.delete(keystore);
      } catch (error) {
        const problem = messageOf(error);
        if (this.#problems.get(keystore) !== problem) this.#logger.warn({}, `${problem}; the previous certificate stays in use`);
        this.#problems.set(keystore, problem);
      }
    }
    this.#warnOfExpiry();
  }

  /** Logs each reason why clients or other nodes will refuse the keystore's certificate. */
  #warnOfRefusals(keystore: Keystore): void {
    const advertised = this.#advertised.filter(({ listener }) => this.#keystores.get(listener) === keystore);
    for (const text of certificateWarnings(keystore.certificate, advertised, this.#clock.wallMs()))
      this.#logger.warn({ subject: keystore.certificate.subject }, text);
  }

  #warnOfExpiry(): void {
    const nowMs = this.#clock.wallMs();
    for (const [listener, keystore] of this.#keystores) {
      const { subject, beginsMs, endsMs, endsOn } = keystore.certificate;
      if (this.#takeDailyWarning(keystore, endsMs - warningPeriodMs(beginsMs, endsMs))) {
        const expiry = endsMs <= nowMs ? `expired on ${endsOn}, so clients refuse it` : `expires on ${endsOn}`;
        this.#logger.warn(
          { listener, subject },
          `The certificate of the listener ${listener} ${expiry}; renew its file (no restart is needed)`,
        );
      }
      for (const list of keystore.revocations?.lists ?? []) {
        const { authority, beganMs, endsMs, endsOn } = list;
        if (!this.#takeDailyWarning(list, endsMs - warningPeriodMs(beganMs, endsMs))) continue;
        const expiry = endsMs <= nowMs ? `expired on ${endsOn}, so every certificate of this authority is refused` : `expires on ${endsOn}`;
        this.#logger.warn(
          { listener, authority },
          `The certificate revocation list (CRL) of ${authority} ${expiry}; put a new list into the file that ssl.crl.location names (no restart is needed)`,
        );
      }
    }
  }

  /**
   * Whether to warn of this keystore or revocation list now: at most once a day, and never before `fromMs`. If so, records the time of the
   * warning.
   */
  #takeDailyWarning(about: Keystore | RevocationList, fromMs: number): boolean {
    const nowMs = this.#clock.wallMs();
    if (nowMs < fromMs || nowMs - (this.#warnedMs.get(about) ?? -Infinity) < DAY_MS) return false;
    this.#warnedMs.set(about, nowMs);
    return true;
  }
}

/** How long before a certificate or a revocation list expires the node begins to warn. */
function warningPeriodMs(beginsMs: number, endsMs: number): number {
  return Math.min(WARN_BEFORE_EXPIRY_MS, (endsMs - beginsMs) * WARN_FRACTION);
}
