import type { Clock, Logger } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import type { RequestMetrics } from "../metrics/requests.ts";
import type { Budget } from "../budget.ts";
import type { SlowClients } from "../operations/records/fetch-size.ts";
import type { FairScheduler } from "./fair-scheduler.ts";
import type { QuotaUsage } from "./quotas/rates.ts";

/** The state and the resource limits that all client connections of a broker share. */
export interface SharedByClients {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: RequestMetrics;
  /** Shares the event loop fairly among the connections. */
  readonly scheduler: FairScheduler;
  /** Memory for requests in flight. */
  readonly requestBytes: Budget;
  /** Memory for small requests that write no records, while `requestBytes` is used up. */
  readonly smallRequestBytes: Budget;
  /**
   * Memory for the requests that other brokers make for their clients. Those clients hold `requestBytes` at their own broker meanwhile, so
   * two brokers would wait for each other if these requests needed it too.
   */
  readonly forwardedRequestBytes: Budget;
  /** Limits how many requests read the disk at once; each takes one slot. */
  readonly requestSlots: Budget;
  /** Memory for responses that are ready but that the clients have not read yet. */
  readonly answerBytes: Budget;
  /** Memory for small fetch responses while `answerBytes` is used up. */
  readonly smallFetchBytes: Budget;
  readonly slowClients: SlowClients;
  /** The setting connections.max.idle.ms. */
  readonly maxIdleMs: number;
  /** This broker's copy of the cluster metadata. */
  readonly image: ClusterImage;
  /** How much of their quotas clients use. */
  readonly rates: QuotaUsage;
}
