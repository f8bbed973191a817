// The progress of a topic's restore, kept as the committed offsets of a group. They vanish with the topic, so they cannot be mistaken for
// those of a later topic of the same name.

import { type Admin, ProtocolError } from "@ottla/client";
import type { PointName } from "@ottla/remote";

/** What is being restored. */
export interface Origin {
  readonly clusterId: string;
  readonly topic: string;
  readonly point: PointName;
}

/** The first `records` records of a partition are those that the backup has below `sourceOffset`. */
export interface Checkpoint {
  readonly partition: number;
  readonly records: number;
  readonly sourceOffset: number;
}

const METADATA = /^(\S+) (\S+) (\d+) (\d+) (\d+)$/;

export class Checkpoints {
  readonly #admin: Admin;
  readonly #topic: string;
  readonly #group: string;

  /** @param topic the new topic */
  constructor(admin: Admin, topic: string) {
    this.#admin = admin;
    this.#topic = topic;
    this.#group = `ottla-restore.${topic}`;
  }

  /** Null unless the topic is an unfinished restore. */
  async load(signal: AbortSignal): Promise<{ origin: Origin; checkpoints: Checkpoint[] } | null> {
    const offsets = await this.#admin.fetchGroupOffsets(this.#group, [], { signal }).catch((error: unknown) => {
      if (isUnknownGroup(error)) return [];
      throw error;
    });
    let origin: Origin | null = null;
    const checkpoints: Checkpoint[] = [];
    for (const { topic: name, partition, offset, metadata } of offsets) {
      const [, clusterId, topic, barrier, timeMs, sourceOffset] = METADATA.exec(metadata) ?? [];
      if (name !== this.#topic || clusterId === undefined || topic === undefined) continue;
      origin = { clusterId, topic, point: { barrier: Number(barrier), timeMs: Number(timeMs) } };
      checkpoints.push({ partition, records: offset, sourceOffset: Number(sourceOffset) });
    }
    return origin && { origin, checkpoints };
  }

  async save({ clusterId, topic, point }: Origin, { partition, records, sourceOffset }: Checkpoint): Promise<void> {
    const metadata = [clusterId, topic, point.barrier, point.timeMs, sourceOffset].join(" ");
    await this.#admin.commitGroupOffsets(this.#group, [{ topic: this.#topic, partition, offset: records, metadata }]);
  }

  async remove(): Promise<void> {
    await this.#admin.deleteGroups([this.#group]).catch((error: unknown) => {
      if (!isUnknownGroup(error)) throw error;
    });
  }
}

function isUnknownGroup(error: unknown): boolean {
  return error instanceof ProtocolError && error.error === "GROUP_ID_NOT_FOUND";
}
