import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { command } from "../rigs/node-process.ts";

test("the command exits while another thread of V8 allocates, as its compilers do", async () => {
  for (let run = 0; run < 20; run++) {
    const args = ["--stress-concurrent-allocation", command, "--version"];
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 60_000, killSignal: "SIGKILL" });
    expect(stdout).toMatch(/\d+\.\d+\.\d+/);
  }
});
