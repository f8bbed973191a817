// A "pair" is a topic of the source together with its counterpart in the target. A topic is `new` while the target lacks it, `copying`
// while the target has a read-only mirror of it, and `finished` once that mirror was made writable.
import { mirrorSettings, mirrorSource, ProtocolError } from "@ottla/protocol";
import type { Route } from "../route.ts";
import type { Topic } from "../side.ts";

export interface MirroredPair {
  readonly name: string;
  readonly state: "copying" | "finished";
  readonly source: Topic;
  readonly target: Topic;
}

export type Pair =
  | MirroredPair
  | { readonly name: string; readonly state: "new"; readonly source: Topic }
  /** A `stopped` topic needs an operator. An `unknown` topic could not be described, and a retry may succeed. */
  | {
      readonly name: string;
      readonly state: "stopped" | "unknown";
      readonly problem: string;
      /** Set if the target has an ordinary topic of the same name. */
      readonly namesakes?: Pick<MirroredPair, "source" | "target">;
    };

type Found = Topic | ProtocolError | undefined;

export const COPY_AGAIN =
  "to copy the topic again, first save the records of its copy and the offsets of groups that have moved to the target, and then delete it in the target";
const NOT_A_MIRROR =
  "the target has a topic of this name that is not its mirror, and the mirror must create its topics itself; check the order of --from and --to, then delete it in the target if it is empty or nobody needs its records, or leave it out with --exclude";

export async function findPairs({ source, target, includes }: Route): Promise<Pair[]> {
  const [sources, targets] = await Promise.all([source.topics(includes), target.topics(includes)]);
  const names = [...new Set([...sources.keys(), ...targets.keys()])].sort();
  return names.flatMap((name) => pairOf(name, sources.get(name), targets.get(name), source.clusterId) ?? []);
}

function pairOf(name: string, source: Found, target: Found, clusterId: string): Pair | null {
  const stopped = (problem: string): Pair => ({ name, state: "stopped", problem });
  const unreadable = (side: string, { retriable, message }: ProtocolError): Pair => ({
    name,
    state: retriable ? "unknown" : "stopped",
    problem: `in the ${side}: ${message}`,
  });
  if (source instanceof ProtocolError) return unreadable("source", source);
  if (target instanceof ProtocolError) return source === undefined ? null : unreadable("target", target);
  if (target === undefined) return source === undefined ? null : { name, state: "new", source };
  const isOurs = target.settings.get(mirrorSettings.source) === mirrorSource(target.id, clusterId);
  if (source === undefined)
    return isOurs
      ? stopped(
          "the source has deleted the topic, or this user may not describe it there; delete the copy in the target if nobody needs it",
        )
      : null;
  if (!isMirror(target))
    return source.id === target.id && syncedMs(target) >= 0
      ? { name, state: "finished", source, target }
      : { name, state: "stopped", problem: NOT_A_MIRROR, namesakes: { source, target } };
  if (!isOurs)
    return stopped(
      "the target mirrors this topic from another cluster, or the source was restored from a backup and the copy may have newer records; check --from, or leave the topic out with --exclude",
    );
  if (source.id !== target.id) return stopped(`the source has deleted the topic and created it again; ${COPY_AGAIN}`);
  const error = target.settings.get(mirrorSettings.error) ?? "";
  return error === "" ? { name, state: "copying", source, target } : stopped(error);
}

export function isMirrored(pair: Pair): pair is MirroredPair {
  return "target" in pair;
}

export function isMirror({ settings }: Topic): boolean {
  return Boolean(settings.get(mirrorSettings.source));
}

export function syncedMs({ settings }: Topic): number {
  return Number(settings.get(mirrorSettings.syncedMs) ?? -1);
}

/** For each partition of a finished mirror, the offset up to which both sides are the same. Null if that was not recorded. */
export function finishOffsets({ settings }: Topic): number[] | null {
  const text = settings.get(mirrorSettings.endOffsets) ?? "";
  return /^\d+(?:,\d+)*$/.test(text) ? text.split(",").map(Number) : null;
}
