import { json, string, topic } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { sendBack } from "@ottla/records";
import { globalTable, run, stream, tumbling } from "@ottla/streams";
import { TestNode } from "@ottla/testbed";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const [visits, names, results] = [topic("visits", string()), topic("names", string()), topic("results", string())];

test("a stream application skips the dead letters of other groups, in a stream and in a global table", { tags: "slow" }, async () => {
  const stateDirectory = await mkdtemp(join(tmpdir(), "sent-back-"));
  onTestFinished(() => rm(stateDirectory, { recursive: true, force: true }));
  await using node = await TestNode.start();
  const { ottla } = node;
  await ottla.admin().createTopics([visits, names, results].map(({ name }) => ({ name, partitions: 1 })));
  await ottla.producer().sendAll(names, [
    { key: "a", value: "Ann" },
    { key: "a", value: "old name", headers: { "ottla-only-for": "names mail" } },
  ]);
  await ottla.producer().sendAll(visits, [
    { key: "a", value: "for mail", headers: { "ottla-only-for": "visits mail" } },
    { key: "a", value: "for program", headers: { "ottla-only-for": "visits program" } },
  ]);
  const program = stream(visits)
    .leftJoin(
      globalTable(names),
      (_, { key }) => key,
      (visit, name) => `${name}: ${visit}`,
    )
    .to(results);
  await using _app = await run(program, { bootstrap: node.bootstrap, id: "program", stateDirectory, logger: silentLogger });

  const values: unknown[] = [];
  for await (const { value } of ottla.consumer({ group: "downstream", topics: [results], count: 1 })) values.push(value);
  expect(values).toEqual(["Ann: for program"]);
});

test.each(["an input topic", "a repartition topic"])(
  "a running application counts a dead letter from %s on its own day",
  { tags: "slow" },
  async (failsIn) => {
    await using node = await TestNode.start();
    const { ottla, bootstrap } = node;
    const counts = topic("counts", json<number>());
    await ottla.admin().createTopics([visits, counts].map(({ name }) => ({ name, partitions: 3 })));
    const timestamp = Date.now() - 2 * 86_400_000;
    const pages = ["home", "broken", "shop", "help"];
    await ottla.producer().sendAll(
      visits,
      pages.map((value) => ({ key: value, value, timestamp })),
    );
    let isBroken = true;
    const check = (place: string, page: string): true => {
      if (isBroken && place === failsIn && page === "broken") throw new Error("on purpose");
      return true;
    };
    const program = stream(visits)
      .filter((page) => check("an input topic", page))
      .groupBy(() => "all")
      .window(tumbling("1d", { grace: "5d" }))
      .aggregate(
        () => 0,
        (count, page) => count + Number(check("a repartition topic", page)),
      )
      .to(counts.name);
    const options = { bootstrap, id: "days", stateDirectory: join(node.directory, "state"), logger: silentLogger };
    await using _app = await run(program, { ...options, onError: { deadLetterTopic: "failed" } });
    const countsOfDays = async () => {
      const records = await Array.fromAsync(ottla.consumer({ assign: [counts], offsetReset: "earliest", until: "end" }));
      return [...new Map(records.map(({ key, value }) => [String(key), value])).values()];
    };
    await expect.poll(countsOfDays, { timeout: 30_000 }).toEqual([3]);
    isBroken = false;
    await sendBack(ottla, "failed", { again: false, signal: new AbortController().signal });
    await expect.poll(countsOfDays, { timeout: 30_000 }).toEqual([4]);
  },
);
