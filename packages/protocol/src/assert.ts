/** Checks an invariant that only a bug can break. Put the values into the text.
 * @throws Error "Invariant broken: …" */
export function assert(condition: boolean, text: string): asserts condition {
  if (!condition) invariantBroken(text);
}

/** For checks on the path of every request, where building the text of an {@link assert} shows in profiles. */
export function invariantBroken(text: string): never {
  throw new Error(`Invariant broken: ${text}`);
}
