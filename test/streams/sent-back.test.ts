import { string, topic } from "@ottla/client";
import { findTopicReaders } from "@ottla/client/internal";
import { silentLogger } from "@ottla/host";
import { globalTable, run, stream } from "@ottla/streams";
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

test("a stream application with state is known to skip them, so it does not block a send-back", { tags: "slow" }, async () => {
  const stateDirectory = await mkdtemp(join(tmpdir(), "sent-back-"));
  onTestFinished(() => rm(stateDirectory, { recursive: true, force: true }));
  await using node = await TestNode.start();
  const { ottla } = node;
  await ottla.admin().createTopics([visits, results].map(({ name }) => ({ name, partitions: 1 })));
  await ottla.producer().send(visits, { key: "a", value: "" });
  const program = stream(visits).group().count().to(results.name);
  await using _app = await run(program, { bootstrap: node.bootstrap, id: "counter", stateDirectory, logger: silentLogger });
  await expect.poll(() => ottla.admin().fetchGroupOffsets("counter"), { timeout: 20_000 }).not.toEqual([]);

  expect((await findTopicReaders(ottla.context.cluster, {})).of(visits.name)).toEqual([{ group: "counter", skips: true }]);
});
