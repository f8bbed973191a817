// Before a dead letter is sent back, the sender must know whether the topic's other groups skip a record with the header `ONLY_FOR`, also
// groups that are not running. So our consumers say so in the metadata of their commits (docs/internals/formats/send-back.md).
import { ONLY_FOR } from "@ottla/protocol";

/** The metadata that a consumer commits. That of an application stays as it is, because other clients may read it. */
export function withOnlyForMark(metadata: string): string {
  return metadata === "" ? ONLY_FOR : metadata;
}

/** The metadata of a committed offset, as the application gave it. */
export function withoutOnlyForMark(metadata: string): string {
  return metadata === ONLY_FOR ? "" : metadata;
}

/** Whether the consumer that committed this metadata skips the records for other groups. `@ottla/sql` and `@ottla/streams` add
 * the mark to their own, as a word or a field. */
export function hasOnlyForMark(metadata: string): boolean {
  return metadata.split(/[ ;]/).includes(ONLY_FOR);
}
