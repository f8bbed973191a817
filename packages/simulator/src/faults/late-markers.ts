import { getOrCreate } from "@ottla/host";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import type { Cluster } from "../cluster/cluster.ts";

const MARKERS_KEPT = 8;

/**
 * Gives partition leaders end markers that they have written long ago, as a broker with outdated metadata does. This happens just when the
 * producer ends a later transaction, which is still open in the logs and must not get the old outcome (T1).
 */
export class LateMarkers {
  readonly #cluster: () => Cluster;
  /** By producer id, oldest first. */
  readonly #markers = new Map<number, pb.MarkersRecord[]>();
  #index = 0;

  constructor(cluster: () => Cluster) {
    this.#cluster = cluster;
  }

  /** Called when a controller has replayed an entry. */
  onReplayed(index: number, records: readonly pb.MetadataRecord[]): void {
    if (index <= this.#index) return;
    this.#index = index;
    for (const { record } of records) if (record.case === "markers") this.#onMarker(record.value);
  }

  #onMarker(marker: pb.MarkersRecord): void {
    const earlier = getOrCreate(this.#markers, marker.producerId, () => []);
    const last = earlier.at(-1);
    // The record is written again whenever some of its partitions have confirmed it.
    if (last?.producerEpoch === marker.producerEpoch && last.number === marker.number) return;
    for (const each of earlier) this.#write(each);
    if (earlier.push(marker) > MARKERS_KEPT) earlier.shift();
  }

  #write(marker: pb.MarkersRecord): void {
    const { producerId } = marker;
    const isListed = (id: string, index: number): boolean =>
      marker.partitions.some(({ topicId, partitions }) => partitions.includes(index) && uuidFromBytes(topicId) === id);
    for (const { broker, frozen, host } of this.#cluster().allMachines)
      for (const { leader, topicId, index } of frozen ? [] : (broker?.inspect().replicas ?? [])) {
        if (leader === null || !isListed(topicId, index)) continue;
        const { producers, log } = leader.replica;
        const isWritable = log.failure === null && producers.matchesLog && !leader.mayHaveEnded(producerId);
        if (isWritable && producers.openSince(producerId) >= 0) void leader.endTransaction(marker, 1_000, host.clock.wallMs());
      }
  }
}
