import type { Codecs, ObjectStore } from "@ottla/host";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import { cutOf, listPoints, readPoint, topicsOf, unlessLost } from "@ottla/remote";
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

  /** @returns the names of the partitions that have such records
   * @throws ObjectStoreError */
  async find({ remoteLogs }: State, signal: AbortSignal): Promise<string[]> {
    const name = (await listPoints(this.#store, signal, (this.#newest?.barrier ?? 1) - 1)).at(-1);
    if (name?.barrier !== this.#newest?.barrier)
      this.#newest = name === undefined ? null : await unlessLost(readPoint(this.#store, this.#codecs, name, signal));
    return (this.#newest === null ? [] : topicsOf(this.#newest)).flatMap(({ name: topic, partitions }) =>
      partitions.flatMap(({ stored }) => {
        if (stored === undefined) return [];
        const { topicId, partition, startOffset, endOffset } = cutOf(stored);
        const uploadedTo = remoteLogs.get(uuidFromBytes(topicId), partition)?.upload?.endOffset ?? 0;
        return endOffset > Math.max(startOffset, uploadedTo) ? `${topic}-${partition}` : [];
      }),
    );
  }
}
