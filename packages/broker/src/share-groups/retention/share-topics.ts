import type { Clock } from "@ottla/host";
import { pb, ProtocolError, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { ControllerLink } from "../../membership/link.ts";

const TIMEOUT_MS = 5_000;
/** The partitions of a retention check share one answer of the controllers for this long. */
const SHARED_MS = 1_000;

type Link = Pick<ControllerLink, "command" | "contact">;

/** Knows which topics have share groups, so that retention needs no request to the controllers for each partition of the other topics. */
export class ShareTopics {
  readonly #clock: Clock;
  readonly #link: () => Link;
  readonly #signal: AbortSignal;
  /** The latest request. If it fails, no earlier answer is used, because any topic may have got its first share group since. */
  #request: Promise<ReadonlySet<Uuid>> = Promise.resolve(new Set());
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
      .then((ids) => new Set(ids.map((id) => uuidFromBytes(id))))
      .finally(() => (this.#asksAgainMs = this.#clock.monotonicMs() + SHARED_MS));
    this.#request.catch(() => {}); // `has` throws the error
  }

  /** @throws the error of the controllers, if it is unknown whether the topic has a share group */
  async has(topicId: Uuid): Promise<boolean> {
    if (this.#clock.monotonicMs() >= this.#asksAgainMs) this.refresh();
    return (await this.#request).has(topicId);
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
