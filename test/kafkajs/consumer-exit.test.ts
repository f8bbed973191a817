import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { useBoth } from "./both.ts";

const { onOttla } = useBoth();
const PROGRAM = fileURLToPath(new URL("consumer-exit.program.ts", import.meta.url));

test("the process ends after a disconnect at any moment", async ({ signal }) => {
  const result = await onOttla(async (scene) => {
    const args = ["--import", "tsx", "--conditions=ottla-source", PROGRAM, await scene.topic("t", { records: 1 }), ...scene.brokers];
    const { stdout } = await promisify(execFile)(process.execPath, args, { signal });
    return stdout.trim().split("\n").sort();
  });
  expect(result).toEqual(["assigner", "callback", "join", "restart", "restartOnFailure", "retry", "start"]);
});
