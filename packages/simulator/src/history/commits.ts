import { lowerBound } from "@ottla/host";
import type { Anomaly, Commit } from "./history.ts";

/**
 * Checks that each fetch of a committed offset returns the last commit that was acknowledged before, or one that was concurrent or has an
 * unknown outcome.
 */
export function commitAnomalies(events: readonly Commit[]): Anomaly[] {
  const byKey = Map.groupBy(events, ({ group, partition }) => `${group}, ${partition}@`);
  return [...byKey].flatMap(([key, list]) => anomaliesOf(key, list));
}

/** @param key names the group and the partition. It ends in `@` because reports write a position as `partition@offset`.
 * @param list the events of one group for one partition: commits (kind `commit`) and fetches of the committed offset (kind `committed`) */
function anomaliesOf(key: string, list: readonly Commit[]): Anomaly[] {
  const anomalies: Anomaly[] = [];
  const commits = list.filter(({ kind, outcome }) => kind === "commit" && outcome !== "fail");
  /** The commits that may have taken effect, by offset. */
  const possible = new Map<number, CommitsOfOffset>();
  for (const commit of [...commits].sort((a, b) => a.invokedMs - b.invokedMs)) {
    let same = possible.get(commit.offset);
    if (same === undefined) possible.set(commit.offset, (same = new CommitsOfOffset()));
    same.add(commit);
  }
  const acknowledged = commits.filter(({ outcome }) => outcome === "ok").sort((a, b) => a.completedMs - b.completedMs);
  // `at` counts the commits that were acknowledged before the current fetch began, and `newestInvokedMs` is when the newest of them began.
  let at = 0;
  let newestInvokedMs = -1;
  const fetches = list.filter(({ kind, outcome }) => kind === "committed" && outcome === "ok").sort((a, b) => a.invokedMs - b.invokedMs);
  for (const { invokedMs, completedMs, offset } of fetches) {
    for (let commit = acknowledged[at]; commit !== undefined && commit.completedMs < invokedMs; commit = acknowledged[(at += 1)])
      newestInvokedMs = Math.max(newestInvokedMs, commit.invokedMs);
    // -1 means that the group has no offset, which is allowed as long as no commit has been acknowledged.
    if (offset === -1 && at === 0) continue;
    if (possible.get(offset)?.mayBeLast(newestInvokedMs, completedMs) === true) continue;
    const last = acknowledged.slice(Math.max(0, at - 3), at).map((commit) => commit.offset);
    anomalies.push({
      kind: "committed offset fell",
      text: `${key}: a fetch returned ${offset}, but the last acknowledged commits were ${last.join(", ")}`,
    });
  }
  return anomalies;
}

/** The commits of one offset, in the order in which they were requested. */
class CommitsOfOffset {
  readonly #invokedMs: number[] = [];
  /** For each position, the latest time at which a commit up to there may have taken effect; infinite after a commit of unknown outcome. */
  readonly #untilMs: number[] = [];

  add({ invokedMs, completedMs, outcome }: Commit): void {
    const untilMs = outcome === "unknown" ? Number.POSITIVE_INFINITY : completedMs;
    this.#untilMs.push(Math.max(untilMs, this.#untilMs.at(-1) ?? -1));
    this.#invokedMs.push(invokedMs);
  }

  /**
   * Whether one of the commits was requested before `beforeMs`, and may have taken effect after the commit that was requested at
   * `newestInvokedMs`.
   */
  mayBeLast(newestInvokedMs: number, beforeMs: number): boolean {
    const count = lowerBound(this.#invokedMs.length, (at) => (this.#invokedMs[at] ?? 0) < beforeMs);
    return count > 0 && (this.#untilMs[count - 1] ?? -1) >= newestInvokedMs;
  }
}
