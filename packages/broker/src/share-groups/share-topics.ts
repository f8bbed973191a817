import type { Clock } from "@ottla/host";
import { pb, ProtocolError, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { ControllerLink } from "../membership/link.ts";

const TIMEOUT_MS = 5_000;
/** The partitions of a retention check share one answer of the controllers for this long. */
const SHARED_MS = 1_000;
/**
 * After the controllers have been unreachable for this long, their last list is used again, so that topics without share groups do not fill
 * the disk. It is not used sooner, because a topic may have got its first share group just after that list was made.
 */
const OUTAGE_MS = 3_600_000;

type Link = Pick<ControllerLink, "command" | "contact">;

/** Knows which topics have share groups, so that retention needs no request to the controllers for each partition of the other topics. */
export class ShareTopics {
  readonly #clock: Clock;
  readonly #link: () => Link;
  readonly #signal: AbortSignal;
  #known: { readonly ids: ReadonlySet<Uuid>; readonly atMs: number } | null = null;
  /** Resolves with the error of the latest request, or with null if it has succeeded. */
  #request: Promise<unknown> = Promise.resolve(null);
  /** The monotonic time from which {@link has} asks the controllers again; Infinity while a request is in flight. */
  #asksAgainMs = -Infinity;

  constructor(clock: Clock, link: () => Link, signal: AbortSignal) {
    this.#clock = clock;
    this.#link = link;
    this.#signal = signal;
  }

  /** Asks the controllers again, unless a request is in flight. */
  refresh(): void {
    if (this.#asksAgainMs === Infinity) return;
    this.#asksAgainMs = Infinity;
    this.#request = this.#list()
      .then((ids) => {
        this.#known = { ids: new Set(ids.map((id) => uuidFromBytes(id))), atMs: this.#clock.monotonicMs() };
        return null;
      })
      .catch((error: unknown) => error)
      .finally(() => (this.#asksAgainMs = this.#clock.monotonicMs() + SHARED_MS));
  }

  /** @throws the error of the controllers, if it is unknown whether the topic has a share group */
  async has(topicId: Uuid): Promise<boolean> {
    if (this.#clock.monotonicMs() >= this.#asksAgainMs) this.refresh();
    const error = await this.#request;
    const known = this.#known;
    if (known === null || (error !== null && this.#clock.monotonicMs() - known.atMs < OUTAGE_MS)) throw error;
    return known.ids.has(topicId);
  }

  async #list(): Promise<Uint8Array[]> {
    const link = this.#link();
    const options = { signal: this.#signal };
    link.contact.throwIfLost();
    try {
      return (await link.command("listShareTopics", {}, TIMEOUT_MS, options)).topicIds;
    } catch (error) {
      if (!(error instanceof ProtocolError) || error.error !== "UNSUPPORTED_VERSION") throw error;
    }
    // The active controller has yet to be upgraded, which an operator may put off for weeks.
    const ids: Uint8Array[] = [];
    for (const { group, type } of (await link.command("listGroups", { withEmptyId: false }, TIMEOUT_MS, options)).groups) {
      if (type !== pb.GroupType.SHARE) continue;
      const { partitions } = await link.command("describeShareOffsets", { group, partitions: [], withBlocks: false }, TIMEOUT_MS, options);
      for (const { topicId } of partitions) ids.push(topicId);
    }
    return ids;
  }
}
