import { pb } from "@ottla/protocol";

const { OUTCOME_LATEST_ONGOING, OUTCOME_ONGOING, OUTCOME_COMMITTED, OUTCOME_ABORTED } = pb.FoundOutcome;

/**
 * What a new leader concludes about a transaction that is open in its log. "in doubt": the leader cannot safely end the transaction, so it
 * stays open until a repair or an operator resolves it. "presumed aborted": the real outcome is unknown, but the leader aborts the
 * transaction instead of leaving it in doubt.
 */
export type Outcome = "ongoing" | "committed" | "aborted" | "presumed aborted" | "in doubt";

/** What a leader knows by itself about a transaction that is open in its log. */
export interface LocalFacts {
  /** Whether the log has a gap (damaged or lost offsets) anywhere from the transaction's first batch on. */
  readonly hasGap: boolean;
  /** Whether the partition's metadata proves that all elections after the transaction's last batch were clean. */
  readonly hasOnlyCleanElections: boolean;
  /** Whether the transaction's last batch is followed by damaged offsets that this replica has never read. */
  readonly isFollowedByDamage: boolean;
  /** Whether all records of the transaction are below the log's start. Its outcome then makes no difference to consumers. */
  readonly isDeleted: boolean;
  /** Whether the topic prefers availability to committed records (`unclean.leader.election.enable`). */
  readonly allowsUncleanElection: boolean;
}

/**
 * Decides what a new leader does with a transaction that is open in its log ("Lost markers" in ADR 0012). The producer may have run more
 * transactions since, so the transaction must first be identified. Any of these rules is enough:
 *
 * 1. The replica knows the transaction's number.
 * 2. The producer had no other transaction in that epoch, or all its transactions in that epoch had the same outcome.
 * 3. The partition has had no gap and no unclean election, so the transaction is the producer's latest.
 *
 * Rules 1 and 2 need the producer's history, which only the controllers have. `found` names the transaction's state if one of the two
 * rules applies and the controllers still know the outcome.
 */
export function decideOutcome(found: pb.FoundOutcome, local: LocalFacts): Outcome {
  if (found === OUTCOME_ONGOING) return "ongoing";
  // Rule 3. A transaction whose records are all deleted also counts as ongoing, because it does no harm to mistake it for the producer's
  // latest transaction.
  const cannotHaveLostMarker = !local.hasGap && local.hasOnlyCleanElections;
  if (found === OUTCOME_LATEST_ONGOING && (cannotHaveLostMarker || local.isDeleted)) return "ongoing";
  // No marker is written after damaged offsets: a later repair may show that they hold the start of the producer's next transaction, and
  // the new marker would then end that transaction instead.
  if (local.isFollowedByDamage) return "in doubt";
  if (found === OUTCOME_COMMITTED) return "committed";
  if (found === OUTCOME_ABORTED) return "aborted";
  return local.isDeleted || local.allowsUncleanElection ? "presumed aborted" : "in doubt";
}
