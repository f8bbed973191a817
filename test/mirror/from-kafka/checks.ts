// What must hold after a move. Each check prints what it has compared.
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { COMPACTED_TOPIC, COUNTERS, GROUPS, PRODUCED_TOPICS, READ_TOPICS } from "./applications.ts";
import { type Cluster, endOffsets } from "./clusters.ts";
import { byPartition, dump, type Dumped, type Entry } from "./dump.ts";
import { type Move, print } from "./move.ts";

/** Of all topics, including those of the stream applications. Only `events` may have grown since the finish. */
export async function checkDumps({ kafka, ottla }: Move): Promise<void> {
  const eventEnds = await endOffsets(kafka, ["events"]);
  const isCopy = ({ topic, partition, offset }: Dumped): boolean => topic !== "events" || offset < (eventEnds[partition] ?? Infinity);
  for (const topic of (await kafka.client.admin().listTopics()).filter((name) => !name.startsWith("__"))) {
    const [original, copy] = await Promise.all([dump(kafka, topic), dump(ottla, topic).then((all) => all.filter(isCopy))]);
    if (isDeepStrictEqual(copy, original) || !(await isCompacted(kafka, topic))) {
      requireSame(`The copy of ${topic}`, copy, original);
      print(`${topic}: ${copy.length} equal records`);
    } else {
      const common = atOffsetsOf(original, copy);
      requireSame(`The common records of ${topic}`, common, atOffsetsOf(copy, original));
      requireSame(`The latest values of ${topic}`, latest(copy), latest(original));
      print(`${topic}: equal latest values, and ${common.length} equal records of ${original.length} in Kafka and ${copy.length} in Ottla`);
    }
  }
}

/** The cluster has exactly the acknowledged records, in their order. The producers must have stopped. */
export async function checkAcknowledged({ applications }: Move, cluster: Cluster): Promise<void> {
  for (const topic of PRODUCED_TOPICS) {
    const kept = (records: readonly Entry[]): string[] => byPartition(topic === COMPACTED_TOPIC ? latest(records) : records).map(textOf);
    requireSame(`${topic} in ${cluster.name}`, kept(await dump(cluster, topic)), kept(applications.acknowledged([topic])));
  }
  print(`${cluster.name} matches the ${applications.acknowledged(PRODUCED_TOPICS).length} acknowledged records`);
}

/** The way back changes only the offsets. */
export async function checkDumpsAfterBack({ kafka, ottla }: Move): Promise<void> {
  for (const topic of PRODUCED_TOPICS) {
    const kept = (records: readonly Dumped[]): Entry[] =>
      (topic === COMPACTED_TOPIC ? latest(records) : records).map(({ offset: _, ...rest }) => rest);
    requireSame(`${topic} back in Kafka`, kept(await dump(kafka, topic)), kept(await dump(ottla, topic)));
  }
  print("both sides are equal but for the offsets");
}

/** The producers must have stopped. */
export async function checkCounts({ applications, programs, ottla }: Move): Promise<void> {
  const counts = new Map<string, number>();
  const expected: string[] = [];
  for (const word of applications.acknowledged(["orders"]).flatMap(({ value }) => String(value).split(" "))) {
    counts.set(word, (counts.get(word) ?? 0) + 1);
    expected.push(`${word} ${counts.get(word)}`);
  }
  for (const name of COUNTERS) {
    const results = async (): Promise<string[]> => (await dump(ottla, `counts-of-${name}`)).map(({ key, value }) => `${key} ${value}`);
    await programs.until(`${expected.length} counts of ${name}`, async () => (await results()).length >= expected.length);
    await applications.stop([name]);
    requireSame(`The counts of ${name}`, (await results()).sort(), expected.toSorted());
    print(`${name}: ${expected.length} counts equal those of a plain loop`);
  }
}

/** The producers must have stopped. */
export async function checkGroups({ kafka, applications, programs }: Move): Promise<void> {
  const expected = byPartition(applications.acknowledged(READ_TOPICS));
  const lastKeys = [...new Map(expected.map(({ topic, partition, key }) => [`${topic}-${partition}`, key])).values()];
  for (const name of GROUPS) {
    await programs.until(`${name} to reach the end`, () =>
      lastKeys.every((last) => applications.recordsOf(name).some(({ key }) => key === last)),
    );
    await applications.stop([name]);
    const runs = applications.runsOf(name);
    requireSame(`What ${name} has read`, byPartition(applications.recordsOf(name)), expected);
    print(`${name}: read ${runs.map(({ records }) => records.length).join(" + ")} records; none skipped or repeated by a move`);
    for (const { refetched } of runs) if (refetched.length > 0) print(`  it fetched these twice from one cluster: ${refetched.join(", ")}`);
    for (const { bootstrap, crashes } of runs)
      for (const { error, repeats } of crashes)
        print(
          `  it crashed on ${bootstrap === kafka.kafkaBootstrap ? "Kafka" : "Ottla"}, and read ${repeats} uncommitted records again: ${error}`,
        );
  }
}

async function isCompacted({ client }: Cluster, topic: string): Promise<boolean> {
  const described = await client.admin().describeConfigs([{ topic }], { names: ["cleanup.policy"] });
  return described.some(({ configs }) => configs.some(({ value }) => value?.includes("compact") === true));
}

function atOffsetsOf(others: readonly Dumped[], records: readonly Dumped[]): Dumped[] {
  const places = new Set(others.map(({ partition, offset }) => `${partition} ${offset}`));
  return records.filter(({ partition, offset }) => places.has(`${partition} ${offset}`));
}

/** What a complete compaction would leave. */
function latest<T extends Entry>(records: readonly T[]): T[] {
  const last = new Set(new Map(records.map((each) => [`${each.partition} ${each.key}`, each])).values());
  return records.filter((each) => last.has(each) && each.value !== null);
}

function textOf({ topic, partition, key, value }: Entry): string {
  return `${topic}-${partition} ${key}=${value}`;
}

/** Reports only the first difference, since there are thousands of items. */
function requireSame<T>(what: string, actual: readonly T[], expected: readonly T[]): void {
  for (let at = 0; at < Math.max(actual.length, expected.length); at += 1)
    if (!isDeepStrictEqual(actual[at], expected[at]))
      assert.fail(
        `${what}: item ${at} of ${actual.length} is ${JSON.stringify(actual[at])}; expected ${JSON.stringify(expected[at])} of ${expected.length}`,
      );
}
