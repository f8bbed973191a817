import { type pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { ClusterTables } from "../cluster-tables.ts";
import { type FactHandlers, type FactKey, putNested, sortableNumber } from "./facts.ts";

const remoteLogKey = (id: Uuid, partition: number): FactKey => `4/remote-log/${id}/${sortableNumber(partition)}`;

/** The records that point to the copies of partitions in the object store. */
export class RemoteLogs {
  readonly #byTopic = new Map<Uuid, Map<number, pb.RemoteLogRecord>>();

  get(topicId: Uuid, partition: number): pb.RemoteLogRecord | undefined {
    return this.#byTopic.get(topicId)?.get(partition);
  }

  *all(): Iterable<pb.RemoteLogRecord> {
    for (const partitions of this.#byTopic.values()) yield* partitions.values();
  }

  keysOf(topicId: Uuid): FactKey[] {
    return Array.from(this.#byTopic.get(topicId)?.keys() ?? [], (partition) => remoteLogKey(topicId, partition));
  }

  /** @param record null removes the partition's record */
  set(topicId: Uuid, partition: number, record: pb.RemoteLogRecord | null): void {
    putNested(this.#byTopic, topicId, partition, record);
  }
}

const keyOf = ({ topicId, partition }: pb.RemoteLogRecord): FactKey => remoteLogKey(uuidFromBytes(topicId), partition);

export const remoteLogFacts: FactHandlers<ClusterTables, "backup" | "remoteLog" | "removeRemoteLogs"> = {
  backup: { key: () => "1/backup", updateTables: ({ after }, tables) => void (tables.backup = after) },
  remoteLog: {
    key: keyOf,
    updateTables: ({ value, after }, { remoteLogs }) => remoteLogs.set(uuidFromBytes(value.topicId), value.partition, after),
  },
  removeRemoteLogs: (_, { remoteLogs }) => Array.from(remoteLogs.all(), keyOf),
};
