// What must hold in a cluster that was just restored, before any program runs.
import { isDeepStrictEqual } from "node:util";
import type { Ottla } from "@ottla/client";
import { type Anomaly, check, type Event, type FinalRead, resultAnomalies } from "@ottla/simulator";
import { groups as jobGroups } from "../fault/jobs/job.ts";
import { Load } from "../fault/load.ts";
import { ARCHIVE_RECORDS, archivedAt, describeShop, PARTITIONS, priceAt } from "./shop.ts";

/** What the clients of the lost cluster have seen. */
export interface Past {
  readonly events: readonly Event[];
  readonly shop: Record<string, unknown>;
}

export interface Stored {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: string;
  readonly value: string | null;
}

/** @param pointMs the time of the restore point
 * @returns the findings */
export async function checkRestored(bootstrap: readonly string[], http: string, past: Past, pointMs: number): Promise<string[]> {
  await using load = new Load(bootstrap, "orders", PARTITIONS);
  const { ottla } = load;
  const orders = await load.drain();
  const shop = await describeShop(ottla, http);
  const [commit] = await ottla.admin().fetchGroupOffsets("fault-group");
  const events = historyAt(past.events, orders, pointMs - performance.timeOrigin, commit?.offset ?? -1);
  const promised = events.filter((event) => event.kind === "send" && event.outcome === "ok").length;
  console.log(`  ${promised} acknowledged orders are back`);
  return [
    ...check(events, orders).map(textOf),
    ...Object.entries(past.shop)
      .filter(([kind, before]) => !isDeepStrictEqual(shop[kind], before))
      .map(([kind, before]) => `the ${kind} were ${JSON.stringify(before)}, and are ${JSON.stringify(shop[kind])}`),
    ...(await checkTransactions(ottla, orders)),
    ...(await checkEnds(ottla)),
    ...(await checkPrices(ottla)),
    ...(await checkArchive(ottla)),
  ];
}

/**
 * Takes back what the lost cluster promised after the restore point, unless it was restored too.
 * @param committed the restored offset of the load's group, which must be one that a fetch at the time of the point could have got
 */
function historyAt(events: readonly Event[], orders: readonly FinalRead[], pointMs: number, committed: number): Event[] {
  const isRestored = (partition: number, offset: number): boolean => offset < (orders[partition]?.endOffset ?? 0);
  const kept = events.flatMap((event): Event[] => {
    if (event.kind === "read") return isRestored(event.partition, event.offset) ? [event] : [];
    if (event.kind !== "send" || event.outcome !== "ok" || event.completedMs < pointMs) return [event];
    return [isRestored(event.partition, event.offset) ? event : { ...event, outcome: "unknown", offset: -1 }];
  });
  const times = { invokedMs: pointMs, completedMs: pointMs + 1_000 };
  return [...kept, { kind: "committed", group: "fault-group", partition: 0, offset: committed, outcome: "ok", ...times }];
}

/** Checks that exactly the orders below the processor's committed offsets have a payment and an invoice. */
export async function checkTransactions(ottla: Ottla, orders: readonly FinalRead[]): Promise<string[]> {
  const offsets = await ottla.admin().fetchGroupOffsets("processors");
  const processed = orders.map((read) => {
    const committed = offsets.find(({ partition }) => partition === read.partition)?.offset ?? 0;
    return { ...read, records: read.records.filter(({ offset }) => offset < committed) };
  });
  const total = processed.reduce((sum, { records }) => sum + records.length, 0);
  const findings: string[] = [];
  for (const [shift, topic] of ["payments", "invoices"].entries()) {
    const records = await readAll(ottla, topic);
    const results = processed.map(({ partition: source }) =>
      records.filter(({ partition }) => partition === (source + shift) % PARTITIONS).map(({ value }) => String(value)),
    );
    findings.push(...resultAnomalies(processed, results, false).map((anomaly) => `${topic}: ${textOf(anomaly)}`));
    if (records.length !== total) findings.push(`there are ${records.length} ${topic} for ${total} orders with committed offsets`);
  }
  console.log(`  ${total} orders are processed`);
  return findings;
}

/** Checks that no transaction is open, and that no group is ahead of its log. */
async function checkEnds(ottla: Ottla): Promise<string[]> {
  const admin = ottla.admin();
  const queries = (await admin.describeTopics()).flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition }) => ({ topic, partition, at: "latest" as const })),
  );
  const ends = await admin.listOffsets(queries, { isolation: "read_uncommitted" });
  const stable = await admin.listOffsets(queries, { isolation: "read_committed" });
  const findings = ends
    .filter(({ offset }, at) => offset !== stable[at]?.offset)
    .map(({ topic, partition }) => `a transaction is open in ${topic}-${partition}`);
  const positions = (await admin.shareProgress(Object.values(jobGroups))).map(({ start, ...place }) => ({ ...place, offset: start }));
  const committed = await Promise.all(
    ["processors", "counting"].map(async (group) => (await admin.fetchGroupOffsets(group)).map((place) => ({ ...place, group }))),
  );
  for (const { group, topic, partition, offset } of [...positions, ...committed.flat()]) {
    const end = ends.find((one) => one.topic === topic && one.partition === partition)?.offset ?? 0;
    if (offset > end) findings.push(`the group ${group} is at ${offset} in ${topic}-${partition}, which ends at ${end}`);
  }
  return findings;
}

async function checkPrices(ottla: Ottla): Promise<string[]> {
  const records = await readAll(ottla, "prices");
  const [end] = await ottla.admin().listOffsets([{ topic: "prices", partition: 0, at: "latest" }]);
  const written = Array.from({ length: end?.offset ?? 0 }, (_, offset) => priceAt(offset));
  const latest = (prices: readonly Pick<Stored, "key" | "value">[]): Map<string, string | null> =>
    new Map([...new Map(prices.map(({ key, value }) => [key, value]))].filter(([, value]) => value !== null));
  console.log(`  compaction has left ${records.length} of ${written.length} prices`);
  return [
    ...records
      .filter(({ offset, key, value }) => !isDeepStrictEqual({ key, value }, written[offset]))
      .map(({ offset }) => `the price at offset ${offset} has changed`),
    ...(isDeepStrictEqual(latest(records), latest(written)) ? [] : [`the latest prices are not those at offset ${written.length}`]),
  ];
}

async function checkArchive(ottla: Ottla): Promise<string[]> {
  const records = await readAll(ottla, "archive");
  const intact = records.filter(({ offset, value }) => value === archivedAt(offset).toString()).length;
  return intact === ARCHIVE_RECORDS ? [] : [`the archive has ${intact} of its ${ARCHIVE_RECORDS} records`];
}

/** The committed records of a topic. */
export async function readAll(ottla: Ottla, topic: string): Promise<Stored[]> {
  const records: Stored[] = [];
  const signal = AbortSignal.timeout(60_000);
  await using consumer = ottla.consumer({ assign: [{ topic, offset: "beginning" }], until: "end", signal });
  for await (const { partition, offset, timestamp, key, value } of consumer)
    records.push({ partition, offset, timestamp, key: String(key), value: value === null ? null : String(value) });
  signal.throwIfAborted();
  return records;
}

function textOf({ kind, text }: Anomaly): string {
  return `${kind}: ${text}`;
}
