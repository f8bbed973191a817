import type { ControllerLink } from "../../membership/link.ts";

/** The number of producer ids that one request to the controllers allocates. Ids that are left when the broker stops are never used. */
const BLOCK_SIZE = 1000;
/** The next block is fetched when fewer ids than this are left. */
const REFILL_BELOW = 200;
/** One block serves all waiting producers, so this timeout is independent of any request's timeout. */
const FETCH_TIMEOUT_MS = 10_000;

/** Allocates producer ids that were never used before in this cluster. */
export class ProducerIds {
  readonly #link: Pick<ControllerLink, "command" | "contact">;
  #next = 0;
  #left = 0;
  /** The next block of ids, fetched ahead of time. */
  #spare: { firstId: number; count: number } | null = null;
  #fetching: Promise<void> | null = null;

  constructor(link: Pick<ControllerLink, "command" | "contact">) {
    this.#link = link;
  }

  async take(): Promise<number> {
    while (this.#left === 0) {
      if (this.#spare !== null) {
        ({ firstId: this.#next, count: this.#left } = this.#spare);
        this.#spare = null;
      } else {
        // Fails at once if this broker has lost contact with the controllers.
        this.#link.contact.throwIfLost();
        await this.#fetch();
      }
    }
    this.#left--;
    // If this prefetch fails, the next call that finds no ids left fetches again, and reports the error.
    if (this.#left < REFILL_BELOW && this.#spare === null) this.#fetch().catch(() => {});
    return this.#next++;
  }

  #fetch(): Promise<void> {
    this.#fetching ??= this.#link
      .command("allocateProducerIds", { count: BLOCK_SIZE }, FETCH_TIMEOUT_MS)
      .then((block) => {
        this.#spare = block;
      })
      .finally(() => {
        this.#fetching = null;
      });
    return this.#fetching;
  }
}
