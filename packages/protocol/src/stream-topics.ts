// The names of the topics that an application of @ottla/streams creates for itself (docs/internals/formats/streams.md).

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
