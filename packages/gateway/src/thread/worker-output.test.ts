import { setImmediate as nextTurn } from "node:timers/promises";
import type { Session } from "@ottla/host";
import { expect, test } from "vitest";
import { WorkerOutput } from "./worker-output.ts";

/** An output, and what the main thread gets from it. */
function open(sent: Promise<void> = Promise.resolve()): { output: WorkerOutput; received: string[] } {
  const received: string[] = [];
  const text: Pick<Session, "send" | "close"> = {
    send(parts) {
      received.push(Buffer.concat(parts).toString());
      return sent;
    },
    close: (failure) => void received.push(`closed: ${failure?.code}`),
  };
  return { output: new WorkerOutput(text, { send: async () => {}, frames: (async function* () {})() }), received };
}

test("the texts of one turn travel in one frame, which waits for no later text", async () => {
  const { output, received } = open();
  for (const text of ["a", "b", "c"]) await output.write(text);
  await nextTurn();
  expect(received).toEqual(["abc"]);
});

test("the text that was written before a failure arrives before it", async () => {
  const { output, received } = open();
  await output.write("a");
  await output.close({ code: "CORRUPT_MESSAGE", message: "" });
  expect(received).toEqual(["a", "closed: CORRUPT_MESSAGE"]);
});

test("a slow reader holds up the writer, however small its texts are", async () => {
  const room = Promise.withResolvers<void>();
  const { output, received } = open(room.promise);
  await output.write("a");
  await nextTurn();
  expect(output.isFull).toBe(true);
  const writing = output.write("b").then(() => "written");
  expect(await Promise.race([writing, nextTurn("waiting")])).toBe("waiting");
  room.resolve();
  expect(await writing).toBe("written");
  expect(received).toEqual(["a", "b"]);
});
