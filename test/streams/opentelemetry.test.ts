import { join } from "node:path";
import * as opentelemetry from "@opentelemetry/api";
import { json, Ottla, type ReceivedRecord, string, topic } from "@ottla/client";
import { run, stream, tumbling } from "@ottla/streams";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";
import { Sdk } from "../cluster/opentelemetry.test.kit.ts";

test("traces lead through steps, repartitions and dead letters, but not into closed windows or changelogs", async () => {
  await using sdk = new Sdk();
  await using node = await TestNode.start();
  const { bootstrap } = node;
  await using ottla = new Ottla({ bootstrap, opentelemetry });
  await ottla.admin().createTopics(["words", "counts", "windows", "failed"].map((name) => ({ name, partitions: 1 })));
  const producer = ottla.producer();
  const startMs = Date.now() - 3_600_000;
  for (const [index, value] of ["tea", "bad", "cake"].entries())
    await sdk.inSpan(value, () => producer.send("words", { key: value, value, timestamp: startMs + index * 600_000 }));

  const words = stream(topic("words", string()))
    .mapAsync(async (word) => {
      await sdk.inSpan("look up", () => new Promise(setImmediate));
      if (word === "bad") throw new RangeError("not a word");
      return word;
    })
    .groupBy(() => "all");
  const program = [
    words.count().to(topic("counts", json<number>())),
    words
      .window(tumbling("1m", { grace: 0, emit: "on-close" }))
      .count({ name: "per-minute" })
      .to("windows"),
  ];
  const stateDirectory = join(node.directory, "state");
  const onError = { deadLetterTopic: "failed" };
  await using _ = await run(program, { bootstrap, id: "words", stateDirectory, onError, logger: false, opentelemetry });

  const read = async (name: string, count: number): Promise<ReceivedRecord[]> => {
    await using consumer = ottla.consumer({ assign: [name], offsetReset: "earliest", count });
    const records = [];
    for await (const record of consumer) records.push(record);
    return records;
  };
  const paths = async (name: string, count: number): Promise<string[]> => (await read(name, count)).map((record) => sdk.pathIn(record));
  expect(await paths("counts", 2)).toEqual(
    ["tea", "cake"].map((word) => expect.stringMatching(new RegExp(`^${word} > send words > process words > process words-\\S+$`))),
  );
  expect(await paths("failed", 1)).toEqual(["bad > send words"]);
  expect(sdk.paths("look up").sort()).toEqual(["bad", "cake", "tea"].map((word) => `${word} > send words > process words > look up`));
  const failed = sdk.spans("process words").filter(({ attributes }) => attributes["error.type"] === "RangeError");
  expect(failed.map((span) => sdk.pathOf(span))).toEqual(["bad > send words > process words"]);

  const changelogs = (await ottla.admin().listTopics()).filter((name) => name.endsWith("changelog"));
  expect(changelogs).not.toEqual([]);
  for (const name of ["windows", ...changelogs]) expect((await read(name, 1)).map(({ headers }) => headers)).toEqual([[]]);
  expect(
    new Set(
      sdk
        .spans()
        .map(({ name }) => name)
        .filter((name) => name.startsWith("send")),
    ),
  ).toEqual(new Set(["send words"]));
  expect(await sdk.metric("ottla.consumer.lag")).toContainEqual({
    attributes: expect.objectContaining({ "messaging.consumer.group.name": "words", "messaging.destination.name": "words" }),
    value: 0,
  });
});
