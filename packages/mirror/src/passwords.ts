// No cluster gives out passwords, so the mirror cannot copy a changed one. But an Ottla cluster gives each password an id, and the mirror
// compares these ids with those of its previous round.

/** An operator who changes a password in the target first has this long to change it in the source too. */
const HEAD_START_MS = 86_400_000;

/** The ids of a user's passwords. An id is empty if the cluster lacks the user, or does not tell. */
export interface PasswordIds {
  readonly source: string;
  readonly target: string;
}

/** The ids of a user's passwords in both clusters, from the last round in which the mirror took the passwords to be equal. */
export interface SeenPasswords extends PasswordIds {
  /** When the mirror noticed that only the target's password had changed. */
  readonly targetChangedAtMs?: number;
}

/** @returns "outdated" if the target still has a password that the source has replaced; otherwise what to remember for the next round */
export function comparePasswords(seen: SeenPasswords | undefined, now: PasswordIds, nowMs: number): SeenPasswords | "outdated" {
  if (seen === undefined || seen.source === "" || seen.target === "" || now.target === "") return now;
  // During a rolling upgrade, some brokers of the source do not tell the id.
  if (now.source === "") return seen;
  if (now.source === seen.source) return now.target === seen.target ? seen : { ...now, targetChangedAtMs: nowMs };
  const hasHeadStart = seen.targetChangedAtMs !== undefined && nowMs - seen.targetChangedAtMs < HEAD_START_MS;
  return now.target === seen.target && !hasHeadStart ? "outdated" : now;
}
