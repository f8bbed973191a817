import { Ottla } from "@ottla/client";
import { parse } from "csv-parse/sync";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";
import { Program } from "../example.test.kit.ts";
import { readDataSet } from "../sample-topics.ts";

const strikes: Record<string, string>[] = parse(await readDataSet("birdstrikes.csv"), { columns: true });

/** The counts of each line such as "1990: Texas 65, Iowa 3". A year that was printed twice has to be the same both times. */
function countsIn(output: string): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const [, year, states] of output.matchAll(/^(\d{4}): (.+)$/gm))
    for (const [, state, count] of (states ?? "").matchAll(/([^,]+) (\d+)(?:, |$)/g)) {
      const name = `${year} ${state}`;
      expect(counts[name] ?? Number(count)).toBe(Number(count));
      counts[name] = Number(count);
    }
  return counts;
}

test("two groups read one stream: all years are counted right and each alert comes once, although both programs are killed", async () => {
  // Others may go on with the partitions of a killed program after this time.
  await using node = await TestNode.start({ "group.consumer.session.timeout.ms": 5_000, "group.consumer.heartbeat.interval.ms": 500 });
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  const admin = ottla.admin();
  await admin.createTopic({ name: "strikes", partitions: 3 });
  const send = async (some: readonly Record<string, string>[]): Promise<void> => {
    const records = some.map((strike) => ({ key: strike["Origin State"] ?? null, value: JSON.stringify(strike) }));
    await ottla.producer().sendAll("strikes", records);
  };
  const start = (name: string): Promise<Program> => Program.start(`track-activity/${name}.ts`, [], node.bootstrap);

  await send(strikes.slice(0, 5_000)); // ends within a year
  const [counter, watcher] = await Promise.all([start("count"), start("alert")]);
  await counter.printed(/(^1995: .*\n[^]*){3}/m);
  await expect.poll(async () => (await admin.groupLag("strike-alerts")).map(({ lag }) => lag)).toEqual([0, 0, 0]);
  await Promise.all([counter.end("SIGKILL"), watcher.end("SIGKILL")]);

  const states = [...new Set(strikes.map((strike) => strike["Origin State"]))];
  await send([...strikes.slice(5_000), ...states.map((state) => ({ "Flight Date": "2003-01-01", "Origin State": state ?? "" }))]);
  await using nextCounter = await start("count");
  await using nextWatcher = await start("alert");
  await nextCounter.printed(/(^2002: .*\n[^]*){3}/m);
  const expected: Record<string, number> = {};
  for (const strike of strikes) {
    const name = `${strike["Flight Date"]?.slice(0, 4)} ${strike["Origin State"]}`;
    expected[name] = (expected[name] ?? 0) + 1;
  }
  expect(countsIn(`${counter.output}${nextCounter.output}`)).toEqual(expected);

  await expect.poll(async () => (await admin.groupLag("strike-alerts")).map(({ lag }) => lag)).toEqual([0, 0, 0]);
  await nextWatcher.end("SIGTERM");
  const alerts = `${watcher.output}${nextWatcher.output}`.match(/^\d.*\$.*/gm) ?? [];
  const costs = alerts.map((alert) => Number(alert.replace(/.*\$/, "").replaceAll(",", "")));
  const expensive = strikes.map((strike) => Number(strike["Cost Total $"])).filter((cost) => cost > 1_000_000);
  expect(costs.toSorted((a, b) => a - b)).toEqual(expensive.toSorted((a, b) => a - b));
});
