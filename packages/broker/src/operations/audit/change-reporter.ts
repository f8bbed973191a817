import { type AuditedChange, auditEntry, isRightToChange, logAuditEntry, NOT_LISTED } from "@ottla/metadata";
import { ANONYMOUS, needsLevel16Forms, type pb } from "@ottla/protocol";
import type { Denial, RequestingClient } from "../../access/access.ts";
import type { Components } from "../components.ts";
import { hostOf } from "../context.ts";
import { describeDenial } from "./describe-denial.ts";

/** Long enough for the controllers to restart. */
const TIMEOUT_MS = 60_000;
/** In each interval, a broker records this many different denials of each user, for this many users. All further users count as one. */
const DENIAL_INTERVAL_MS = 60_000;
const MAX_DENIALS_PER_USER = 10;
const MAX_DENIED_USERS = 20;
const MAX_NAME_LENGTH = 255;

/** Adds to the history of changes what the controllers do not see: denied attempts, and what a broker changes by itself. */
export class ChangeReporter {
  readonly #components: Components<"clock" | "controllerLink" | "image" | "logger">;
  readonly #denialsByUser = new Map<string, Set<string>>();
  #intervalEndsMs = -Infinity;

  constructor(components: Components<"clock" | "controllerLink" | "image" | "logger">) {
    this.#components = components;
  }

  /** Does not wait for the controllers. What they do not confirm goes to this node's log. */
  report(client: RequestingClient, changes: readonly AuditedChange[]): void {
    const { controllerLink, image, logger } = this.#components;
    if (changes.length === 0 || needsLevel16Forms(image.metadataVersion)) return;
    const entries = changes.map((change) => auditEntry(requesterOf(client), change));
    controllerLink.command("recordChanges", { entries }, TIMEOUT_MS).catch(() => {
      for (const entry of entries) logAuditEntry(logger, entry, ". The history of changes may lack this: the controllers did not answer");
    });
  }

  /** Records the denial if the client tried to change something, unless it repeats a recent one or is among too many. */
  onDenied(denial: Denial): void {
    const { client, operation, type, name } = denial;
    if (client.attempt === null || (client.attempt === undefined && !isRightToChange(operation))) return;
    const nowMs = this.#components.clock.monotonicMs();
    if (nowMs >= this.#intervalEndsMs) {
      this.#denialsByUser.clear();
      this.#intervalEndsMs = nowMs + DENIAL_INTERVAL_MS;
    }
    const user = client.principal ?? ANONYMOUS;
    const hasOwnShare = this.#denialsByUser.size < MAX_DENIED_USERS || this.#denialsByUser.has(user);
    const recent = this.#denialsByUser.getOrInsertComputed(hasOwnShare ? user : "", () => new Set());
    if (recent.size > MAX_DENIALS_PER_USER) return;
    const key = JSON.stringify([user, client.attempt?.call, operation, type, name.slice(0, MAX_NAME_LENGTH)]);
    if (recent.has(key)) return;
    recent.add(key);
    const tooMany = { resourceType: "cluster", resource: "", item: NOT_LISTED, after: "more attempts within a minute" };
    this.report(client, [{ ...(recent.size > MAX_DENIALS_PER_USER ? tooMany : describeDenial(denial)), denied: true }]);
  }
}

export function requesterOf({ principal, clientId = "", peer }: RequestingClient): pb.Requester {
  return { principal: principal ?? "", clientId, host: hostOf(peer), alias: undefined, reader: undefined };
}
