import { spawnSync } from "node:child_process";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { escapeControlCharacters, ottlaCommand, shellQuote } from "./shell.ts";

const plain = [...Array.from("a'\"\\$`;|&*~=#!(){} ü\u2019"), "; echo ran; ", "$(echo ran)"];
const controls = [...Array.from("\n\r\t\u001b\u007f\u009b\u202e"), "7"];
const wordsOf = (units: readonly string[]): Promise<string[]> =>
  fc.sample(fc.string({ unit: fc.constantFrom(...units), maxLength: 6 }), { numRuns: 500 });

/** The arguments that a shell reads from the quoted words; null if it is not installed. */
function readBack(shell: string, words: readonly string[]): string[] | null {
  const { stdout, error } = spawnSync(shell, ["-c", `printf '%s\\0' ${words.map(shellQuote).join(" ")}`], { encoding: "utf8" });
  return error === undefined ? stdout.split("\0").slice(0, -1) : null;
}

test.for(["sh", "bash", "zsh", "fish"])("%s reads back what was quoted, and runs none of it", async (shell, { skip }) => {
  skip(process.platform === "win32" || readBack(shell, []) === null, `${shell} is not installed`);
  const plainWords = await wordsOf(plain);
  expect(readBack(shell, plainWords)).toEqual(plainWords);
  const words = await wordsOf([...plain, ...controls]);
  const read = readBack(shell, words);
  // The others reject the command, or take each word literally.
  const isExact = shell === "bash" || shell === "zsh";
  expect(read).toEqual(isExact ? words : read?.length === 0 ? [] : words.map(() => expect.any(String)));
});

test("a quoted word has no control character, which a terminal would act on before the shell sees it", async () => {
  const words = await wordsOf([...plain, ...controls]);
  expect(words.map(shellQuote).join("")).not.toMatch(/[\p{Cc}\u202e]/u);
});

test("a name that looks like an option stays a name", () => {
  expect(ottlaCommand("group delete", ["a b"], ["--json"])).toBe("ottla group delete 'a b' --json");
  expect(ottlaCommand("group delete", ["--all"], ["--json"])).toBe("ottla group delete --json -- --all");
});

test("escaped JSON means the same, and the joiners of scripts and emoji stay", () => {
  const text = controls.join("");
  expect(JSON.parse(escapeControlCharacters(JSON.stringify(text)))).toBe(text);
  expect(escapeControlCharacters("a\u200cb\u200dc")).toBe("a\u200cb\u200dc");
});
