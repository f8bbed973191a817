import { writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { withBuild } from "./build.ts";
import { clicksAt, type StoredTopics, timedProgram } from "./timed-program.ts";

// Lets a built checkout run a program with windows, sessions and a join, and saves its topics and offsets: write-topics.ts CHECKOUT FILE
const [checkout, file] = process.argv.slice(2);
if (checkout === undefined || file === undefined) throw new Error("Usage: write-topics.ts CHECKOUT FILE");

await withBuild(checkout, async ({ client, streams, ottla, bootstrap, directory }) => {
  const admin = ottla.admin();
  await admin.createTopics(["clicks", "views", "windows", "sessions", "unmatched"].map((name) => ({ name, partitions: 1 })));
  // At 200 s, the windows of ann have closed, and those of cid are open. Those of bob have closed only without a grace.
  const clicks = clicksAt(["ann", 1], ["ann", 2], ["bob", 185], ["cid", 200]);
  await ottla.producer().sendAll("clicks", clicks);
  {
    await using _ = await streams.run(timedProgram(client, streams), { bootstrap, id: "p", stateDirectory: directory });
    while (!(await admin.fetchGroupOffsets("p")).some(({ offset }) => offset === clicks.length)) await sleep(50);
  }
  const topics: StoredTopics["topics"][number][] = [];
  for (const { name, id } of await admin.describeTopics(await admin.listTopics())) {
    const consumer = ottla.consumer({ assign: [name], offsetReset: "earliest", until: "end" });
    const records = await Array.fromAsync(consumer, ({ key, value }) => ({
      key: key?.toString("latin1") ?? "",
      value: value?.toString("latin1") ?? null,
    }));
    topics.push({ name, id, records });
  }
  const offsets = (await admin.fetchGroupOffsets("p")).map(({ topic, partition, offset, metadata }) => ({
    topic,
    partition,
    offset,
    metadata,
  }));
  await writeFile(file, `${JSON.stringify({ topics, offsets } satisfies StoredTopics)}\n`, { flag: "wx" });
});
