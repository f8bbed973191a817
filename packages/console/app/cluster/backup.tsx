import type { BackupDescription, BackupProblem } from "@ottla/client";
import type { JSX } from "preact";
import { CommandLine } from "../components.tsx";
import { bytes, count, durationText, plural, timeText } from "../format.ts";
import { linkTo } from "../route.ts";

const PROBLEMS_NAMED = 5;

export function Backup({ backup }: { backup: BackupDescription }): JSX.Element {
  const { url, lagMs, newestPointMs, oldestPointMs, checkedMs, storedBytes, tieredBytes, tieredPartitions } = backup;
  const hasNoPoint = backup.behind && newestPointMs === null;
  const facts = [
    ["Object store", url],
    ["Not backed up", hasNoPoint ? "everything" : lagMs > 0 ? `the last ${durationText(lagMs)}` : backup.behind ? "unknown" : "nothing"],
    ["Newest restore point", newestPointMs === null ? "none" : timeText(newestPointMs)],
    ["Oldest restore point", oldestPointMs === null ? "" : timeText(oldestPointMs)],
    ["Last check", checkedMs === null ? "" : timeText(checkedMs)],
    ["Size", hasNoPoint ? "" : bytes(storedBytes)],
    ["Tiered", tieredPartitions === 0 ? "" : `${bytes(tieredBytes)} in ${plural(tieredPartitions, "partition")}`],
  ].filter(([, value]) => value !== "");
  return (
    <section aria-label="Backup">
      <h2>Backup</h2>
      <dl class="broker-facts">
        {facts.map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      <CommandLine text="npx ottla backup status" />
    </section>
  );
}

/** An item for the list of the cluster's warnings. */
export function BackupWarning({ backup: { lagMs, problems, problemCount } }: { backup: BackupDescription }): JSX.Element {
  const named = problems.slice(0, PROBLEMS_NAMED);
  const delay = lagMs === 0 ? "blocked" : `${durationText(lagMs)} behind`;
  return (
    <li>
      The backup is {problems.some(({ offsets }) => offsets) ? "damaged" : delay}
      {named.length === 0 ? null : (
        <ul>
          {named.map((problem, at) => (
            <li key={at}>
              <Subject problem={problem} />
              {problem.reason}
            </li>
          ))}
          {problemCount > named.length ? <li>and {count(problemCount - named.length)} more</li> : null}
        </ul>
      )}
    </li>
  );
}

function Subject({ problem: { topic, partition, nodeId } }: { problem: BackupProblem }): JSX.Element | null {
  if (topic === null) return nodeId === null ? null : <>Node {nodeId}: </>;
  return (
    <>
      <a href={linkTo(["topics", topic, "partitions"])}>{partition === null ? topic : `${topic}-${partition}`}</a>
      {nodeId === null ? ": " : ` on node ${nodeId}: `}
    </>
  );
}
