import type { Codecs, ObjectStore } from "@ottla/host";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import { cutOf, type ListedPoint, listPoints, readPoint, topicsOf, unlessLost } from "@ottla/remote";
import type { State } from "../state/state.ts";

/** Finds the records that a take-over would give up: those of the store's newest restore point that this cluster has not uploaded (B15). */
export class ForeignRecords {
  readonly #store: ObjectStore;
  readonly #codecs: Codecs;
  /** A cluster that gives way asks again every few seconds. */
  #newest: pb.RestorePoint | null = null;

  constructor(store: ObjectStore, codecs: Codecs) {
    this.#store = store;
    this.#codecs = codecs;
  }

  /** @returns those records in words for the operator, or null if there are none
   * @throws ObjectStoreError */
  async describe(state: State, signal: AbortSignal): Promise<string | null> {
    const name = await this.#newestName(signal);
    if (name === undefined) return null;
    if (name.barrier !== this.#newest?.barrier) this.#newest = await unlessLost(readPoint(this.#store, this.#codecs, name, signal));
    // An earlier point cannot prove that this one had no more.
    if (this.#newest === null)
      return `any records that only the other has, which are unknown because restore point ${name.barrier} cannot be read`;
    const [first, ...others] = partitionsAhead(this.#newest, state);
    if (first === undefined) return null;
    return `the records of ${first}${others.length > 0 ? ` and ${others.length} more partitions` : ""} that only the other has`;
  }

  async #newestName(signal: AbortSignal): Promise<ListedPoint | undefined> {
    const recent = this.#newest === null ? [] : await listPoints(this.#store, signal, this.#newest.barrier - 1);
    return recent.at(-1) ?? (await listPoints(this.#store, signal)).at(-1);
  }
}

function partitionsAhead(point: pb.RestorePoint, { remoteLogs }: State): string[] {
  return topicsOf(point).flatMap(({ name, partitions }) =>
    partitions.flatMap(({ stored }) => {
      if (stored === undefined) return [];
      const { topicId, partition, startOffset, endOffset } = cutOf(stored);
      const uploadedTo = remoteLogs.get(uuidFromBytes(topicId), partition)?.upload?.endOffset ?? 0;
      return endOffset > Math.max(startOffset, uploadedTo) ? `${name}-${partition}` : [];
    }),
  );
}
