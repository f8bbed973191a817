import { Admin, json } from "@ottla/client";
import { stream, tumbling } from "@ottla/streams";
import { expect, onTestFinished, test, vi } from "vitest";
import { Committer } from "../../packages/streams/src/run/committer.ts";
import { PROTOCOLS, simulated } from "./simulated.test.kit.ts";

const PARTITIONS = 20;
const MINUTE_MS = 60_000;

/** Record N has the value N, is N minutes later than the first, and lies in the partition after that of record N - 1. */
function visits(count: number) {
  return Array.from({ length: count }, (_, at) => ({
    key: `key-${at % PARTITIONS}`,
    value: String(at),
    partition: at % PARTITIONS,
    timestamp: (at + 1) * MINUTE_MS,
  }));
}

test.each(PROTOCOLS)("the tasks of a program share their requests and transactions when it starts (%s)", { tags: "slow" }, (protocol) =>
  simulated({ protocol }, async (scene) => {
    await scene.ottla.admin().createTopic({ name: "visits", partitions: PARTITIONS });
    // The partitions have their turns one after the other, so each transaction meets stores that have written nothing yet.
    const records = visits(10 * PARTITIONS).map((record) => ({ ...record, timestamp: (record.partition + 1) * MINUTE_MS }));
    await scene.ottla.producer().sendAll("visits", records);
    const [listOffsets, commit] = [vi.spyOn(Admin.prototype, "listOffsets"), vi.spyOn(Committer.prototype, "commit")];
    onTestFinished(() => void vi.restoreAllMocks());
    const counts = stream("visits", json()).group().count({ name: "counts" });
    await using app = await scene.start(counts.to("out"));
    await scene.wait(10_000);
    for (const { key } of visits(PARTITIONS)) expect(await app.store(counts).get(key)).toBe(10);
    const ofChangelogs = listOffsets.mock.calls.filter(([queries]) => queries.some(({ topic }) => topic.endsWith("changelog")));
    expect.soft(ofChangelogs.length).toBeLessThanOrEqual(4);
    expect(commit.mock.calls.length).toBeLessThanOrEqual(4);
  }),
);

test("no record is late if a file is loaded into one partition after the other while the program runs", { tags: "slow" }, () =>
  simulated({}, async (scene) => {
    await scene.ottla.admin().createTopic({ name: "visits", partitions: PARTITIONS });
    const perMinute = stream("visits", json())
      .groupBy(() => "all")
      .window(tumbling("1m", { grace: 0 }))
      .count();
    await using app = await scene.start(perMinute.to("out"));
    await scene.wait(1_000);
    const [producer, all] = [scene.ottla.producer(), visits(5 * PARTITIONS)];
    const sent: Promise<unknown>[] = [];
    for (let from = 0; from < all.length; from += PARTITIONS)
      for (const record of all.slice(from, from + PARTITIONS).toReversed()) {
        sent.push(producer.send("visits", record));
        await scene.wait(5);
      }
    await Promise.all(sent);
    await scene.wait(10_000);
    expect(app.status.dropped).toEqual({});
    expect(await scene.values()).toEqual(all.map(() => "1"));
  }),
);
