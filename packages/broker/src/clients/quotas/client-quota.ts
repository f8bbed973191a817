import type { Clock } from "@ottla/host";
import type { ClusterImage, QuotaLimit, Quotas } from "@ottla/metadata";
import { ANONYMOUS, type QuotaKind } from "@ottla/protocol";
import { isBroker } from "../../authentication/identity.ts";
import type { Quota, RequestContext } from "../../operations/context.ts";
import type { Budget } from "../../budget.ts";
import type { QuotaUsage } from "./rates.ts";

/**
 * The longest single pause. During a longer one the client would consider the broker dead. Any excess usage that remains after the pause
 * still counts, so the client's next request is paused again.
 */
const PAUSE_MAX_MS = 10_000;

/** One percent of a second in milliseconds. Kafka's quota `request_percentage` is given in this unit. */
export const PERCENT_MS = 10;

export interface ClientQuotaOptions {
  /** The client's share of the broker's memory for responses that have not been read yet. */
  readonly answerBytes: Budget;
  readonly clock: Clock;
  readonly image: ClusterImage;
  /** Measures the usage of each quota, across all connections that share it. `rates.charge` returns how long to pause, in ms. */
  readonly rates: QuotaUsage;
  /** Returns the client's current identity. The client id may change with each request. */
  client(): Pick<RequestContext, "principal" | "kafkaPrincipal" | "clientId">;
}

/**
 * Enforces quotas on one connection. Several connections may count against the same quota. A connection that exceeds a quota is paused
 * (throttled, in Kafka's words): its next requests wait, and its answers tell the client for how long.
 */
export class ClientQuota implements Quota {
  readonly answerBytes: Budget;
  readonly #options: ClientQuotaOptions;
  #pausedUntilMs = 0;
  /**
   * Caches this client's limit of each kind; null if it has none. It is cleared when the quotas or the client id differ from the three
   * fields below.
   */
  readonly #limits = new Map<QuotaKind, QuotaLimit | null>();
  #quotas: Quotas | null = null;
  #quotasRevision = -1;
  #clientId = "";

  constructor(options: ClientQuotaOptions) {
    this.#options = options;
    this.answerBytes = options.answerBytes;
  }

  /** Counts a new connection from an address. If the address has opened too many, the first request of this connection waits. */
  countConnection(address: string): void {
    const { image, rates } = this.#options;
    const limit = image.quotas.size === 0 ? null : image.quotas.ofAddress(address);
    if (limit !== null) this.#pause("connection_creation_rate", rates.charge(limit, 1));
  }

  /** Whether the client has a quota of this kind. */
  hasLimit(kind: QuotaKind): boolean {
    return this.#limitOf(kind) !== null;
  }

  /** Charges the amount to the client's quota, and pauses the connection if the quota is exceeded. */
  charge(kind: QuotaKind, amount: number): void {
    const limit = this.#limitOf(kind);
    if (limit !== null) this.#pause(kind, this.#options.rates.charge(limit, amount));
  }

  /**
   * Like {@link charge}, but if the quota is already exceeded it only pauses, charges nothing and returns false. The caller then rejects
   * the request.
   */
  useIfAllowed(kind: QuotaKind, amount: number): boolean {
    const limit = this.#limitOf(kind);
    if (limit === null) return true;
    const { rates } = this.#options;
    const pauseMs = rates.pauseMs(limit);
    this.#pause(kind, pauseMs > 0 ? pauseMs : rates.charge(limit, amount));
    return pauseMs === 0;
  }

  /** What is left of the current pause; 0 if the connection is not paused. */
  get pauseMs(): number {
    if (this.#pausedUntilMs === 0) return 0;
    const leftMs = this.#pausedUntilMs - this.#options.clock.monotonicMs();
    if (leftMs <= 0) this.#pausedUntilMs = 0;
    return Math.max(0, leftMs);
  }

  /** Extends the pause so that it lasts `wantedMs` from now, at most {@link PAUSE_MAX_MS}. Pauses overlap; they do not add up. */
  #pause(kind: QuotaKind, wantedMs: number): void {
    const { clock, rates } = this.#options;
    const moreMs = Math.min(wantedMs, PAUSE_MAX_MS) - this.pauseMs;
    if (moreMs <= 0) return;
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, clock.monotonicMs()) + moreMs;
    rates.countPause(kind, moreMs);
  }

  #limitOf(kind: QuotaKind): QuotaLimit | null {
    const { quotas } = this.#options.image;
    if (quotas.size === 0) return null;
    const { principal, kafkaPrincipal, clientId } = this.#options.client();
    // A broker that passes requests on has charged its own client. The default quota would otherwise limit all its clients together.
    if (isBroker(principal)) return null;
    if (quotas !== this.#quotas || quotas.revision !== this.#quotasRevision || clientId !== this.#clientId) {
      this.#limits.clear();
      this.#quotas = quotas;
      this.#quotasRevision = quotas.revision;
      this.#clientId = clientId;
    }
    let limit = this.#limits.get(kind);
    if (limit === undefined) {
      limit = quotas.limitForClient(kind, userNameOf(principal ?? ANONYMOUS), clientId, kafkaPrincipal && userNameOf(kafkaPrincipal));
      this.#limits.set(kind, limit);
    }
    return limit;
  }
}

function userNameOf(principal: string): string {
  return principal.replace(/^User:/, "");
}
