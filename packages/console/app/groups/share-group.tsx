import { jobCounts } from "@ottla/protocol";
import type { JSX } from "preact";
import type { AdminResult } from "../api.ts";
import { count, plural } from "../format.ts";
import { type Column, SortedTable } from "../sorted-table.tsx";
import { partitionName } from "./group-words.ts";
import { ageColumn, countColumn, partitionColumn } from "./partition-columns.tsx";

type Jobs = AdminResult<"shareProgress">;

export function JobStates({ jobs }: { jobs: Jobs }): JSX.Element {
  const { ready, taken, delayed, givenUp } = jobCounts(jobs);
  const reasons = jobs.flatMap(({ blockedReason }) => blockedReason ?? []);
  return (
    <>
      <p class="quiet">
        {count(ready)} ready, {count(taken)} in progress, {count(delayed)} delayed{givenUp > 0 ? `; at least ${count(givenUp)} dead` : ""}
      </p>
      {reasons.length === 0 ? null : (
        <p class="reason">
          Blocked in {plural(reasons.length, "partition")}. {reasons[0]}
        </p>
      )}
    </>
  );
}

const columns: Column<Jobs[number]>[] = [
  partitionColumn(),
  countColumn("Unfinished", ({ left }) => left, { hidesOnPhone: false }),
  countColumn("Ready", (row) => (row.left === null ? null : jobCounts([row]).ready)),
  countColumn("In progress", ({ taken }) => taken),
  countColumn("Delayed", ({ waiting }) => waiting),
  ageColumn("Oldest", ({ oldestMs }) => oldestMs),
  countColumn("Failing", ({ failing }) => failing),
  countColumn("Redelivered", ({ repeated }) => repeated),
  countColumn("Dead", ({ givenUp }) => givenUp),
];

export function SharePartitions({ jobs }: { jobs: Jobs }): JSX.Element {
  return (
    <>
      <SortedTable label="Partitions" columns={columns} rows={jobs} keyOf={partitionName} order={{ by: "Unfinished", descending: true }} />
      <p class="quiet">“Redelivered” and “Dead” start again at 0 when a partition gets a new leader, or has had no workers for a minute.</p>
    </>
  );
}
