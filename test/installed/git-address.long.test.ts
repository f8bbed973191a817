import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { installFromGit } from "./installation.ts";

const run = promisify(execFile);

test("the command and the packages work when they are installed from the git URL", async () => {
  await using installed = await installFromGit();
  const { command, folder } = installed;
  expect((await run(command, ["--version"], { cwd: folder })).stdout).toMatch(/^\d+\.\d+\.\d+\n$/);
  const program = `
    import { Ottla } from "@ottla/client";
    import { Node } from "@ottla/node";
    const node = await Node.start({ config: { "data.dir": "./data", "grpc.listeners": "127.0.0.1:0", "http.listeners": "" } });
    const ottla = new Ottla({ bootstrap: node.bootstrap });
    await ottla.admin().createTopic({ name: "orders" });
    const producer = ottla.producer();
    console.log((await producer.send("orders", { value: "tea" })).offset);
    for (const each of [producer, ottla, node]) await each[Symbol.asyncDispose]();`;
  await writeFile(join(folder, "main.js"), program);
  expect((await run(process.execPath, ["main.js"], { cwd: folder, timeout: 60_000 })).stdout).toBe("0\n");
}, 900_000);
