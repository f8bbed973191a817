import { json, topic } from "@ottla/client";
import { expect, test } from "vitest";
import { stream, table, testProgram } from "../index.ts";

const prices = topic("prices", json<number>());
const complete = topic("complete", json<number>(), { tombstones: false });

test("a tombstone in an input that is declared without tombstones fails the program", async () => {
  const program = testProgram(stream(complete).to(prices));
  await program.send(complete, 1, { key: "tea" });
  await expect(program.send(complete, null, { key: "tea" })).rejects.toThrow('"complete" is declared with tombstones: false');
});

test("a table does not write a deletion to a topic that is declared without tombstones", async () => {
  const program = testProgram(table(prices).to(complete));
  await program.send(prices, 1, { key: "tea" });
  await expect(program.send(prices, null, { key: "tea" })).rejects.toThrow('"complete" is declared with tombstones: false');
});
