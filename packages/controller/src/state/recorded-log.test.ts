import { readFileSync } from "node:fs";
import type { Change } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { digestText } from "./digest.ts";
import { decodeFact, encodeFact, factKey } from "./facts.ts";
import { State } from "./state.ts";

/**
 * A log with every kind of record at `metadata.version` 7, as an earlier version replayed it: each record, what it changed, and the digest
 * after it. It must never change, because nodes of different versions compare their digests, and read each other's checkpoints.
 */
const recorded = readFileSync(new URL("testdata/recorded-log.txt", import.meta.url), "utf8").trimEnd();

interface Step {
  readonly changes: readonly Change[];
  readonly digest: string;
  readonly text: string;
}

function replay(state: State): Step[] {
  return recorded.split("\n\n").map((step) => {
    const [head = ""] = step.split("\n");
    const changes: Change[] = [];
    state.replay(pb.MetadataRecord.decode(Buffer.from(head.split(" ")[1] ?? "", "hex")), changes);
    const digest = digestText(state.digest);
    const changed = changes.map(({ key, after }) => (after ? `  ${key} = ${hex(encodeFact(after))}` : `  ${key} is removed`));
    return { changes, digest, text: [head, ...changed, `  digest ${digest}`].join("\n") };
  });
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

test("a log of an earlier version leads to the same keys, values and digests", () => {
  const text = replay(new State()).map((step) => step.text);
  expect(text.join("\n\n")).toBe(recorded);
});

test("each record of the log can be undone, and each state comes back from a checkpoint", { tags: "slow" }, () => {
  const state = new State();
  const steps = replay(state);
  for (const { changes, digest } of steps.toReversed()) {
    expect(digestText(state.digest)).toBe(digest);
    const restored = new State();
    const stored = [...state.facts()].map(([key, fact]): [string, Uint8Array] => [key, encodeFact(fact)]);
    for (const [key, encoded] of stored.sort(([one], [other]) => (one < other ? -1 : 1))) {
      const fact = decodeFact(encoded);
      expect(factKey(fact)).toBe(key);
      restored.restore(fact, encoded);
    }
    expect(digestText(restored.digest)).toBe(digest);
    state.undo(changes);
  }
  expect(state.size).toBe(0);
  expect(digestText(state.digest)).toBe("0".repeat(64));
});
