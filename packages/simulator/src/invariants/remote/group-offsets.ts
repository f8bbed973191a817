import { type pb, uuidFromBytes } from "@ottla/protocol";

export interface GroupOffset {
  readonly group: string;
  readonly log: string;
  readonly offset: number;
}

export const logOf = ({ topicId, partition }: { readonly topicId: Uint8Array; readonly partition: number }): string =>
  `${uuidFromBytes(topicId)}-${partition}`;

/** The committed offsets of all groups, by group and log. */
export class GroupOffsets {
  readonly all = new Map<string, GroupOffset>();

  replay({ record }: pb.MetadataRecord): void {
    switch (record.case) {
      case "offset":
        return this.#set(record.value.group, logOf(record.value), record.value.offset);
      case "removeOffset":
        return this.#set(record.value.group, logOf(record.value), undefined);
      case "groupOffsets": {
        const { group, topicId, partitions, offsets, removed } = record.value;
        for (const [at, partition] of [...partitions, ...removed].entries()) this.#set(group, logOf({ topicId, partition }), offsets[at]);
        return;
      }
      case "removeTopic":
        for (const [key, { log }] of this.all) if (log.startsWith(uuidFromBytes(record.value.topicId))) this.all.delete(key);
        return;
      default:
    }
  }

  #set(group: string, log: string, offset: number | undefined): void {
    if (offset === undefined) this.all.delete(`${group} ${log}`);
    else this.all.set(`${group} ${log}`, { group, log, offset });
  }
}
