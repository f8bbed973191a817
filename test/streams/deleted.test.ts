import { rm } from "node:fs/promises";
import { join } from "node:path";
import { json, Ottla, string, topic } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import { run, stream } from "@ottla/streams";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";

const letters = topic("letters", string());
const counted = topic("counted", json<number>());

/** A program that has counted one letter, on a node that makes no topics by itself. */
async function counting(partitions = 1) {
  const node = await TestNode.start({ "auto.create.topics.enable": "false" });
  const ottla = new Ottla({ bootstrap: node.bootstrap, logger: silentLogger });
  const admin = ottla.admin();
  const create = ({ name }: { readonly name: string }, count = 1) => admin.createTopic({ name, partitions: count });
  await create(letters, partitions);
  await create(counted);
  const counts = stream(letters)
    .groupBy((letter) => letter)
    .count({ name: "counts" })
    .to(counted);
  const told: string[] = [];
  const tell = (_: object, text: string): void => void told.push(text);
  const logger: Logger = { ...silentLogger, warn: tell, error: tell };
  const stateDirectory = join(node.directory, "state");
  const start = () => run(counts, { bootstrap: node.bootstrap, id: "program", stateDirectory, logger });
  const app = await start();
  const send = (value = "a") => ottla.producer().send(letters, { value });
  await send();
  await expect.poll(() => app.store(counts).get("a")).toBe(1);
  return {
    admin,
    app,
    counts,
    create,
    send,
    start,
    stateDirectory,
    told,
    async [Symbol.asyncDispose]() {
      await app.close();
      await ottla.close();
      await node[Symbol.asyncDispose]();
    },
  };
}

test("a deleted input is told, and read again once it is there", async () => {
  await using rig = await counting();
  await rig.admin.deleteTopics([letters.name]);
  await expect.poll(() => rig.told).toContainEqual(expect.stringMatching(/"letters" was deleted; .*ottla topic create letters/));
  await rig.create(letters);
  await rig.send();
  await expect.poll(() => rig.app.store(rig.counts).get("a")).toBe(2);
});

test("a program that counts by key ends when its input is made again with fewer partitions", async () => {
  await using rig = await counting(2);
  await rig.admin.deleteTopics([letters.name]);
  await rig.create(letters);
  await expect(rig.app.finished).rejects.toThrow(/has 2 partitions, and the program's input now has 1.*new id/);
});

test("a program with several inputs goes on once all of them are there again", async () => {
  await using node = await TestNode.start({ "auto.create.topics.enable": "false" });
  await using ottla = new Ottla({ bootstrap: node.bootstrap, logger: silentLogger });
  const admin = ottla.admin();
  const create = (name: string) => admin.createTopic({ name, partitions: 1 });
  for (const name of ["left", "right", "both"]) await create(name);
  const [left, right] = [stream("left", string()), stream("right", string())];
  const told: string[] = [];
  const logger: Logger = { ...silentLogger, warn: (_, text) => void told.push(text) };
  const options = { bootstrap: node.bootstrap, id: "merging", stateDirectory: node.directory, logger };
  await using app = await run(left.merge(right).to("both"), options);
  await admin.deleteTopics(["left", "right"]);
  await expect.poll(() => app.status.partitions).toEqual([]);
  await create("left");
  await expect.poll(() => told).toContainEqual(expect.stringMatching(/resumes from its last transaction/));
  await create("right");
  for (const name of ["left", "right"]) await ottla.producer().send(name, { value: name });
  const found = new Set<string>();
  await using consumer = ottla.consumer({ assign: ["both"], offsetReset: "earliest", count: 2 });
  for await (const { value } of consumer) found.add(String(value));
  expect(found).toEqual(new Set(["left", "right"]));
});

test("results wait for a deleted output until it is made again", async () => {
  await using rig = await counting();
  await rig.admin.deleteTopics([counted.name]);
  await rig.send();
  await expect.poll(() => rig.app.status.state).toBe("recovering");
  await rig.create(counted);
  await expect.poll(() => rig.app.store(rig.counts).get("a")).toBe(2);
});

test.each(["program-counts-input", "program-counts-changelog"])(
  "without its topic %s a program ends, and is not continued by mistake",
  async (name) => {
    await using rig = await counting();
    await rig.admin.deleteTopics([name]);
    await rig.send().catch(() => {});
    const told = new RegExp(`^The topic "${name}" of program "program" was deleted.*new id.*delete "program-program"`);
    await expect(rig.app.finished).rejects.toThrow(told);
    await rig.app.close();
    await expect(rig.start()).rejects.toThrow(told);
  },
);

test("a deleted state directory is told when it can no longer be written, and restored", async () => {
  await using rig = await counting();
  await rm(rig.stateDirectory, { recursive: true });
  // LevelDB collects 32 MB before it begins another file, and as much again before it tells that this has failed.
  await Promise.all(Array.from({ length: 180 }, (_, count) => rig.send(`${count}`.padEnd(400_000))));
  await expect(rig.app.finished).rejects.toThrow(/^Cannot write the state in .*state.*Start the program again/);
  await rig.app.close();
  await using again = await rig.start();
  await expect.poll(() => again.store(rig.counts).get("a")).toBe(1);
});
