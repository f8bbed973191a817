// Random joins with computed tables that change between the stream's records, and a plain loop that says what each record must find.
import { json } from "@ottla/client";
import { SeededRandom } from "@ottla/host";
import { partitionOfKey } from "@ottla/protocol";
import { type Stream, stream, type Table, table } from "@ottla/streams";
import { add, type Case, FIRST_MS, type InputRecord, KEYS, MAIN_TOPIC, newKey, OUTPUT_TOPIC, paired, subtract } from "./case.ts";
import { without, type Written } from "./compare.ts";
import { drawBasicCase, pick } from "./draw.ts";
import { recordLine } from "./reference.ts";
import type { Subject } from "./run-on-cluster.ts";

const OTHER_TOPIC = "other";
const TABLES = ["grouped stream", "grouped twice", "grouped table", "stream by its key"] as const;

interface Join {
  readonly streamTopic: string;
  readonly tableTopic: string;
  readonly table: (typeof TABLES)[number];
  /** Whether the stream passes through `keyBy`. */
  readonly hasNewKeys: boolean;
}

/** `orderMs` is the latest timestamp up to the record among those that have taken the same way. */
type Item = InputRecord & { readonly orderMs: number };

/** The result changes if two values are swapped. */
const mix = (all: number, value: number): number => add(31 * all, value);
const groupOf = (value: number, key: string | null): string => newKey(3, key ?? "", value);

export function drawChangingTables(seed: number): { drawn: Case; subject: Subject; joins: readonly Join[] } {
  const random = new SeededRandom(seed + 2 ** 29);
  const { partitions, processes, restarts } = drawBasicCase(seed);
  const pairs = pick(random, [
    [[MAIN_TOPIC, OTHER_TOPIC]],
    [[MAIN_TOPIC, MAIN_TOPIC]],
    [
      [MAIN_TOPIC, OTHER_TOPIC],
      [OTHER_TOPIC, MAIN_TOPIC],
    ],
  ] as const);
  // A table that reads its topic directly cannot wait for a stream from the same topic.
  const tables = pairs.length === 1 && pairs[0][1] === OTHER_TOPIC ? TABLES : TABLES.slice(0, -1);
  const joins = pairs.map(([streamTopic, tableTopic]) => ({
    streamTopic,
    tableTopic,
    table: pick(random, tables),
    hasNewKeys: random.below(2) === 0,
  }));
  const count = 20 + random.below(60);
  const backlog = pick(random, [0, count, count, random.below(count)]);
  const input = Array.from({ length: count }, (_, at): InputRecord => {
    const key = pick(random, KEYS);
    // An old record that is written while the program runs may come after the results that it would have changed.
    const behindMs = backlog === count && random.below(5) === 0 ? 1_000 * random.below(20) + at + 1 : 0;
    const [topic, value] = [pick(random, pairs[0]), random.below(1_000)];
    return { topic, key, value, partition: partitionOfKey(Buffer.from(key), partitions), timestamp: FIRST_MS + 1_000 * at - behindMs };
  });
  const rest = { steps: [], hasStragglers: false, guarantee: "exactly-once", idles: false } as const;
  const expected = joins.flatMap((join) => expectedLines(join, input, partitions));
  const check = (written: readonly Written[]): string[] => {
    const lines = written.map(({ key, value, timestamp }) => recordLine({ key: key as string, value: value ?? NaN, timestamp }));
    return [...without(expected, lines).map((line) => `lacks ${line}`), ...without(lines, expected).map((line) => `has ${line}`)];
  };
  const program = () => ({ parts: joins.map(programOf), inputs: [MAIN_TOPIC, OTHER_TOPIC], outputs: [OUTPUT_TOPIC], onRecord: () => {} });
  return { drawn: { seed, partitions, processes, restarts, input, backlog, ...rest }, subject: { program, check }, joins };
}

function programOf(join: Join, at: number): Stream<number> {
  const records = stream(join.streamTopic, json<number>());
  const keyed = join.hasNewKeys ? records.keyBy((value, { key }) => groupOf(value, key)) : records;
  return keyed.leftJoin(tableOf(join, `table-${at}`), paired).to(OUTPUT_TOPIC);
}

function tableOf({ tableTopic, table: kind }: Join, name: string): Table<number> {
  if (kind === "grouped table")
    return table(tableTopic, json<number>(), { read: "by-time" }).groupBy(groupOf).reduce(add, subtract, { name });
  const mixed = (records: Stream<number>, named: string): Table<number> =>
    records.groupBy((value, { key }) => groupOf(value, key)).reduce(mix, { name: named });
  const records = stream(tableTopic, json<number>());
  if (kind === "stream by its key") return records.group().reduce(mix, { name });
  return mixed(kind === "grouped twice" ? stream(mixed(records, `${name}-first`)) : records, name);
}

function expectedLines(join: Join, input: readonly InputRecord[], partitions: number): string[] {
  const inOrder = <T extends InputRecord>(records: readonly T[], wayOf: (record: T) => unknown): Item[] => {
    const latestMs = new Map<unknown, number>();
    const items = records.map((record) => {
      const orderMs = Math.max(record.timestamp, latestMs.get(wayOf(record)) ?? 0);
      latestMs.set(wayOf(record), orderMs);
      return { ...record, orderMs };
    });
    return items.toSorted((one, other) => one.orderMs - other.orderMs);
  };
  const read = (topic: string): Item[] =>
    inOrder(
      input.filter((record) => record.topic === topic),
      ({ partition }) => partition,
    );
  const moved = (items: readonly Item[]): Item[] =>
    inOrder(
      items.map((item) => ({ ...item, from: item.partition, partition: partitionOfKey(Buffer.from(item.key), partitions) })),
      ({ from, partition }) => `${from} ${partition}`,
    );
  const regrouped = (items: readonly Item[]): Item[] => moved(items.map((item) => ({ ...item, key: groupOf(item.value, item.key) })));
  const folded = (items: readonly Item[], combine: typeof mix): Item[] => {
    const results = new Map<string, number>();
    return items.map((item) => {
      const value = combine(results.get(item.key) ?? 0, item.value);
      results.set(item.key, value);
      return { ...item, value };
    });
  };
  const rows = read(join.tableTopic);
  const changesOf: Record<Join["table"], () => Item[]> = {
    "stream by its key": () => folded(rows, mix),
    "grouped stream": () => folded(regrouped(rows), mix),
    "grouped twice": () => folded(regrouped(folded(regrouped(rows), mix)), mix),
    "grouped table"() {
      const differences = rows.flatMap((row, at) => {
        const before = rows.slice(0, at).findLast(({ key }) => key === row.key);
        const removed = before === undefined ? [] : [{ ...row, key: groupOf(before.value, row.key), value: subtract(0, before.value) }];
        return [...removed, { ...row, key: groupOf(row.value, row.key) }];
      });
      return folded(moved(differences), add);
    },
  };
  const changes = changesOf[join.table]();
  const records = read(join.streamTopic);
  return (join.hasNewKeys ? regrouped(records) : records).map((record) => {
    const found = changes.findLast(({ key, orderMs }) => key === record.key && orderMs <= record.orderMs);
    return recordLine({ ...record, value: paired(record.value, found?.value ?? null) });
  });
}
