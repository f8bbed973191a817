import { mirrorSettings, type pb, ProtocolError, topicIdOfMirrorSource, uuidToBytes, uuidToText } from "@ottla/protocol";
import type { State } from "../state/state.ts";

export function isMirror(configs: ReadonlyMap<string, string>): boolean {
  return (configs.get(mirrorSettings.source)?.trim() ?? "") !== "";
}

/** The id that a new topic takes from its source; null unless it is a mirror.
 * @throws ProtocolError INVALID_REQUEST, INVALID_CONFIG */
export function idOfMirror(state: State, { name, configs }: pb.NewTopic): Uint8Array | null {
  const source = configs.findLast((each) => each.name === mirrorSettings.source && each.value !== undefined)?.value ?? "";
  if (source.trim() === "") return null;
  const id = topicIdOfMirrorSource(source);
  const rejection = (why: string): ProtocolError =>
    new ProtocolError("INVALID_CONFIG", `Cannot create the mirror "${name}" with the id ${uuidToText(id)}: ${why}`);
  if (/^0+1?$/.test(id)) throw rejection("that id is reserved");
  if (state.topics.get(id) !== undefined) throw rejection("another topic has that id");
  const holders = state.deletedTopics.get(id)?.homes.map(({ nodeId }) => nodeId);
  if (holders !== undefined)
    throw rejection(
      `a deleted topic had that id, and brokers [${holders.join(", ")}] have yet to remove its logs; start them if they are down`,
    );
  return uuidToBytes(id);
}

/**
 * A topic that has accepted producers may have other records than the source at the same offsets. And what a finish has recorded must
 * survive the late request of a mirror.
 * @throws ProtocolError INVALID_CONFIG
 */
export function checkMirrorSettings(topic: string, before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): void {
  for (const name of isMirror(before) ? [mirrorSettings.source] : Object.values(mirrorSettings)) {
    // Tools write back the defaults that they have read.
    const isUnset = [undefined, "", ...(name === mirrorSettings.source ? [] : ["-1"])].includes(after.get(name)?.trim());
    if (!isUnset && after.get(name) !== before.get(name))
      throw new ProtocolError(
        "INVALID_CONFIG",
        `Cannot set ${name} of topic "${topic}": only a new topic can become a mirror; \`ottla mirror start\` creates it`,
      );
  }
}
