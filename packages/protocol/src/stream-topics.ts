// The names of the topics that an application of @ottla/streams creates for itself, and what tools read of it (docs/internals/formats/streams.md).
import { ottlaCommand } from "./shell.ts";

const SUFFIXES = { program: "-program", times: "-task-times", offsets: "-task-offsets", changelog: "-changelog" } as const;

type Kind = keyof typeof SUFFIXES;

/** @param owner the application's id; for a changelog, followed by a dash and the name of the store */
export function streamTopic(owner: string, kind: Kind): string {
  return owner + SUFFIXES[kind];
}

/** The inverse of {@link streamTopic}; null for another name. A user's topic may have such a name too. */
export function ownerOfStreamTopic(name: string, kind: Kind): string | null {
  return name.endsWith(SUFFIXES[kind]) ? name.slice(0, -SUFFIXES[kind].length) : null;
}

/** An application with state lists its other topics in `ID-program`, each under a key with this prefix. */
export const OWN_TOPIC_PREFIX = "@topic/";

/**
 * The state to which an application's committed offset belongs. Reading records again leaves `tables` as they are, but counts the records
 * twice in `results`: those of aggregations, joins and custom steps.
 */
export type StreamState = "tables" | "results";

/**
 * What state belongs to. The state of a `partition` is lost if its keys go to other partitions. If a topic's records are repartitioned
 * before they reach any state, the state belongs only to the `application`, and the topic may get more partitions.
 */
type StateOwner = "partition" | "application";

const REPARTITIONED_FIELD = "streams-repartitioned";

/** Adds the fields that {@link streamStateOf} reads to the metadata of an offset. */
export function withStreamState(metadata: string, state: StreamState | null, owner: StateOwner = "partition"): string {
  if (state === null) return metadata;
  return [metadata, `streams-state=${state}`, owner === "partition" ? "" : REPARTITIONED_FIELD].filter((field) => field !== "").join(";");
}

/** @returns null for an offset that a consumer, a tool, a stateless application or version 0.1 has committed */
export function streamStateOf(metadata: string, owner: StateOwner = "application"): StreamState | null {
  const fields = metadata.split(";");
  if (owner === "partition" && fields.includes(REPARTITIONED_FIELD)) return null;
  return (["tables", "results"] as const).find((state) => fields.includes(`streams-state=${state}`)) ?? null;
}

/** Tells an operator why the offsets of an application with `results` are not moved back, and what to do instead. */
export function streamRewindAdvice(id: string): string {
  return `Group "${id}" is a stream application, whose state would count the records twice. To delete that state and compute everything again, run ${ottlaCommand("streams reset", [id])}`;
}
