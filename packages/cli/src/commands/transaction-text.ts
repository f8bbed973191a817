import type { TransactionDescription, TransactionListing } from "@ottla/client";
import { escapeControlCharacters } from "@ottla/protocol";
import { formatAge } from "../output/size.ts";
import { partitionList } from "./group-describe.ts";

export function describeTransaction(one: TransactionDescription): string {
  const since = openFor(one);
  const facts = [
    since === null ? one.state : `${one.state} for ${since}`,
    `timeout ${formatAge(one.timeoutMs)}`,
    `producer ${one.producerId} in epoch ${one.producerEpoch}`,
    ...(one.clientId === "" ? [] : [`client ${one.clientId} (${one.clientHost})`]),
  ];
  // For an open transaction, `partitions` are those it has written to. For a decided one, they are those that have no marker yet.
  const partitionsLabel = one.startedMs === null ? "Marker still missing in" : "Has written to";
  return [
    `${one.transactionalId}  ${facts.join(", ")}`,
    ...(one.partitions.length === 0 ? [] : [`  ${partitionsLabel} ${partitionList(one.partitions)}`]),
    ...(one.groups.length === 0 ? [] : [`  Commits offsets of ${one.groups.join(", ")}`]),
  ]
    .map((line) => `${escapeControlCharacters(line)}\n`)
    .join("");
}

export function openFor({ startedMs }: TransactionListing): string | null {
  return startedMs === null ? null : formatAge(Math.max(0, Date.now() - startedMs));
}
