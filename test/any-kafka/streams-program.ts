import { json, string, topic } from "@ottla/client";
import { stream } from "@ottla/streams";

/** Counts the records of each key in `ID-words`, and writes the counts to `ID-counted`. */
export function countWords(id: string, onWord: (word: string) => void = () => {}) {
  return stream(topic(`${id}-words`, string()))
    .peek(onWord)
    .group()
    .count({ name: "counts" })
    .to(topic(`${id}-counted`, json<number>()));
}
