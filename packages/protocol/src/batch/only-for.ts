// Release 0.2.0 stored a dead letter that it sent back in the original topic (docs/internals/formats/send-back.md). Nothing writes this
// header any more, but such copies must still reach only their group.

/** The header with the value `TOPIC GROUP`. Other groups skip the record, and so do consumers without a group. */
export const ONLY_FOR = "ottla-only-for";

/** Whether a group skips a record of `topic`.
 * @param onlyFor the value of the record's last {@link ONLY_FOR} header; null if it has none */
export function isForAnotherGroup(onlyFor: string | null, topic: string, group: string): boolean {
  return onlyFor !== null && onlyFor.startsWith(`${topic} `) && onlyFor !== `${topic} ${group}`;
}

/** The metadata of a committed offset, as the application gave it. Release 0.2.0 stored the header's name in place of empty metadata. */
export function withoutOnlyForMark(metadata: string): string {
  return metadata === ONLY_FOR ? "" : metadata;
}
