import { Limiter } from "@ottla/host";
import type { Leader } from "../../partition/leader/leader.ts";

/**
 * Verifies a leader's log before one follower may truncate its damaged log. The follower drops everything after its damage, and that may
 * be the last good copy of records whose damage at the leader nobody has noticed yet. In all methods `key` identifies the partition.
 */
export class OwnLogChecks {
  readonly #checks = new Map<string, { readonly leader: Leader; isDone: boolean }>();
  /** A failing disk damages thousands of logs at once, and each check needs a buffer and a file descriptor. */
  readonly #turns = new Limiter(2);

  /** Whether the leader has checked its whole log for damage. If it has not, this starts the check. */
  isVerified(key: string, leader: Leader): boolean {
    const known = this.#checks.get(key);
    if (known?.leader === leader) return known.isDone;
    const check = { leader, isDone: false };
    this.#checks.set(key, check);
    const isWanted = (): boolean => this.#checks.get(key) === check;
    const { log, environment, name } = leader.replica;
    this.#turns
      .run(() => log.scrub(null, () => (isWanted() ? Promise.resolve() : Promise.reject(new Error("the check is no longer needed")))))
      .then(
        () => (check.isDone = true),
        (error: unknown) => {
          if (!isWanted()) return;
          this.#checks.delete(key);
          environment.logger.warn({ partition: name, err: error }, `Cannot check the log of ${name} for damage; trying again`);
        },
      );
    return false;
  }

  /** Ends the check of a partition, and forgets its result. */
  forget(key: string): void {
    this.#checks.delete(key);
  }

  end(): void {
    this.#checks.clear();
  }
}
