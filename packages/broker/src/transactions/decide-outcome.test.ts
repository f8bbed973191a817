import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { decideOutcome, type LocalFacts, type Outcome } from "./decide-outcome.ts";

const replies = {
  ongoing: pb.FoundOutcome.OUTCOME_ONGOING,
  committed: pb.FoundOutcome.OUTCOME_COMMITTED,
  aborted: pb.FoundOutcome.OUTCOME_ABORTED,
  "unknown, but the latest is ongoing": pb.FoundOutcome.OUTCOME_LATEST_ONGOING,
  unknown: pb.FoundOutcome.OUTCOME_UNKNOWN,
};

const circumstances = {
  "an unclean election": { hasOnlyCleanElections: false },
  "a gap": { hasGap: true },
  "damage after the transaction": { hasGap: true, isFollowedByDamage: true },
  "deleted records": { isDeleted: true },
  "unclean elections allowed": { allowsUncleanElection: true },
} satisfies Record<string, Partial<LocalFacts>>;

type Row = [reply: keyof typeof replies, circumstances: (keyof typeof circumstances)[], expected: Outcome];

function factsWith(names: Row[1]): LocalFacts {
  const intact = { hasGap: false, hasOnlyCleanElections: true, isFollowedByDamage: false, isDeleted: false, allowsUncleanElection: false };
  return names.reduce<LocalFacts>((facts, name) => ({ ...facts, ...circumstances[name] }), intact);
}

test.each<Row>([
  // Rules 1 and 2: the controllers have identified the transaction.
  ["ongoing", [], "ongoing"],
  ["ongoing", ["an unclean election", "damage after the transaction"], "ongoing"],
  ["committed", [], "committed"],
  ["committed", ["an unclean election", "a gap", "deleted records", "unclean elections allowed"], "committed"],
  ["aborted", ["an unclean election", "a gap"], "aborted"],
  // Rule 3: only a log that cannot have lost a marker identifies the transaction as the producer's latest.
  ["unknown, but the latest is ongoing", [], "ongoing"],
  ["unknown, but the latest is ongoing", ["unclean elections allowed"], "ongoing"],
  ["unknown, but the latest is ongoing", ["an unclean election"], "in doubt"],
  ["unknown, but the latest is ongoing", ["a gap"], "in doubt"],
  ["unknown", [], "in doubt"],
  // The two exceptions, in which a transaction that is not identified does not stay in doubt.
  ["unknown", ["deleted records"], "presumed aborted"],
  ["unknown, but the latest is ongoing", ["an unclean election", "deleted records"], "ongoing"],
  ["unknown", ["unclean elections allowed"], "presumed aborted"],
  ["unknown, but the latest is ongoing", ["an unclean election", "unclean elections allowed"], "presumed aborted"],
  // The leader never writes a marker after damaged offsets.
  ["committed", ["damage after the transaction"], "in doubt"],
  ["aborted", ["damage after the transaction"], "in doubt"],
  ["unknown", ["damage after the transaction", "deleted records", "unclean elections allowed"], "in doubt"],
])("if the controllers reply %j and the partition has %j, the transaction is %s", (reply, names, expected) => {
  expect(decideOutcome(replies[reply], factsWith(names))).toBe(expected);
});
