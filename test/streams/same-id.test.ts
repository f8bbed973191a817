import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { json, Ottla } from "@ottla/client";
import { type Program, run, stream } from "@ottla/streams";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";

const other = fileURLToPath(new URL("other-program.ts", import.meta.url));

async function withNumbers() {
  const node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopics(["numbers", "doubled", "counts", "odd"].map((name) => ({ name, partitions: 2 })));
  const start = (program: Program, directory: string) =>
    run(program, { bootstrap: node.bootstrap, id: "numbers", stateDirectory: join(node.directory, directory) });
  return { node, start, [Symbol.asyncDispose]: () => node[Symbol.asyncDispose]() };
}

const numbers = stream("numbers", json<number>());
const counts = numbers.group().count().to("counts");
const odd = numbers.filter((value) => value % 2 === 1).to("odd");

test("another program with the id of one that runs is refused by name, and its next version is not", async () => {
  await using rig = await withNumbers();
  const app = await rig.start(counts, "one");
  await expect(rig.start(odd, "two")).rejects.toThrow(
    /^Cannot run the program that writes to "odd" as "numbers": another running program has this id and writes to "counts"/,
  );
  await (await rig.start([counts, odd], "two")).close();
  await app.close();
  await (await rig.start(odd, "three")).close();
});

test("a program waits for one that it replaces", async () => {
  await using rig = await withNumbers();
  const former = fork(other, [rig.node.bootstrap.join(), join(rig.node.directory, "former")], {
    execArgv: ["--import", "tsx", "--conditions=ottla-source"],
  });
  const exited = once(former, "exit");
  try {
    await once(former, "message");
    const next = rig.start(odd, "next");
    former.kill("SIGTERM");
    await exited;
    await (await next).close();
  } finally {
    former.kill("SIGKILL");
    await exited;
  }
});
