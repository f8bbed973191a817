import { createHash } from "node:crypto";
import { readDataSet } from "../../examples/sample-topics.ts";

export interface Flight {
  readonly key: string | null;
  readonly value: string;
  /** Milliseconds since the Unix epoch; absent: when it is sent. */
  readonly timestamp?: number;
}

/** 20 000 flights of 2001 in the order of departure: keyed by their airport, stamped with their departure. */
export async function datedFlights(): Promise<Flight[]> {
  const flights: { date: string; origin: string }[] = JSON.parse(await readDataSet("flights-20k.json"));
  return flights
    .map((flight) => ({ key: flight.origin, value: JSON.stringify(flight), timestamp: departure(flight.date) }))
    .sort((a, b) => a.timestamp - b.timestamp);
}

/** 200 000 more flights, without a date and an airport. */
export async function undatedFlights(): Promise<Flight[]> {
  const flights: object[] = JSON.parse(await readDataSet("flights-200k.json"));
  return flights.map((flight) => ({ key: null, value: JSON.stringify(flight) }));
}

/** Parses a time such as "2001/01/01 00:47" as UTC. */
function departure(date: string): number {
  return Date.parse(`${date.replaceAll("/", "-").replace(" ", "T")}:00Z`);
}

/**
 * Returns a digest of the values of each key, in their order. Two are equal only if no value is missing, doubled, changed or out of order.
 */
export function digests(flights: Iterable<{ key: string | null; value: string }>): Map<string, string> {
  const hashes = new Map<string, ReturnType<typeof createHash>>();
  for (const { key, value } of flights) {
    const name = key ?? "";
    let hash = hashes.get(name);
    if (!hash) hashes.set(name, (hash = createHash("sha256")));
    hash.update(value).update("\n");
  }
  return new Map([...hashes].map(([key, hash]) => [key, hash.digest("hex")]));
}

/**
 * Counts the records that are missing in `read`, and those that are in it too often. Each record is counted, because real data has equal
 * ones.
 */
export function compare(
  sent: Iterable<{ key: string | null; value: string }>,
  read: Iterable<{ key: string | null; value: string }>,
): { lost: number; doubled: number } {
  const counts = new Map<string, number>();
  for (const { key, value } of sent) counts.set(`${key}\n${value}`, (counts.get(`${key}\n${value}`) ?? 0) + 1);
  for (const { key, value } of read) counts.set(`${key}\n${value}`, (counts.get(`${key}\n${value}`) ?? 0) - 1);
  let lost = 0;
  let doubled = 0;
  for (const count of counts.values()) {
    if (count > 0) lost += count;
    else doubled -= count;
  }
  return { lost, doubled };
}
