import type { PartitionLag } from "@ottla/client";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type GroupVerdict, streamTopic } from "@ottla/protocol";
import { callAdmin, RequestError } from "../api.ts";
import { bytes, count, durationText, plural } from "../format.ts";
import { CommandLine, Loading, ErrorMessage } from "../components.tsx";
import { Table } from "../table.tsx";
import { mergeProcessNotes, type ProcessDescription, type ProgramStats, type StepStats, type ProcessStats } from "./program-facts.ts";
import { StatusRecords } from "./program-notes.ts";
import { ProgramDiagram } from "./program-picture.tsx";
import { type StageStats, stagesOf } from "./program-stages.ts";
import { droppedText, stepLabel, formatRate } from "./program-words.ts";
import { usePolled } from "../use-polled.ts";
import { npxCommand } from "../shell.ts";
import type { Freshness } from "../freshness.ts";
import { loadVerdict } from "../groups/load-verdict.ts";
import { useSeenVerdict } from "../groups/use-seen-verdict.ts";
import { useTarget } from "../target.ts";
import { Dated, Verdict } from "../verdict.tsx";

interface PageData {
  readonly facts: ProgramStats | null;
  readonly lags: readonly PartitionLag[];
  /** The verdict on the program's group. */
  readonly verdict: GroupVerdict;
}

/** The page of one `@ottla/streams` program: its steps with their throughput, lag and dropped records. */
export function ProgramView({ id }: { id: string }): JSX.Element {
  // The program's processes write JSON records about themselves (notes) to two internal topics: their steps, and their statistics.
  // `StatusRecords` follows one topic, and keeps the latest record of each key that has the given prefix.
  const [processNotes] = useState(() => new StatusRecords<ProcessDescription>(streamTopic(id, "program"), "@process/"));
  const [workNotes] = useState(() => new StatusRecords<ProcessStats>(streamTopic(id, "times"), "@work/"));
  const hasExtensions = useTarget().kind === "ottla";
  const load = async (): Promise<PageData> => {
    const [[group], lags] = await Promise.all([
      callAdmin("describeGroups", [id]),
      callAdmin("groupLag", id),
      processNotes.read().catch((error: unknown) => {
        // The topic is missing if the group is no program, or has not started yet.
        if (!(error instanceof RequestError && error.error === "UNKNOWN_TOPIC_OR_PARTITION")) throw error;
      }),
      workNotes.read().catch(() => {}), // the page is useful without statistics
    ]);
    if (group === undefined) throw new Error(`There is no program ${id}`);
    const verdict = await loadVerdict({ described: group, lags, jobs: [], hasDeadLetterTopic: false, hasExtensions });
    return { facts: mergeProcessNotes(group.members, processNotes.latest, workNotes.latest), lags, verdict };
  };
  const { value, error, freshness } = usePolled(load, 2000, `program ${id}`);
  const facts = value?.facts ?? null;
  return (
    <>
      <div class="title">
        <h1>{id}</h1>
        <a href={`#/groups/${encodeURIComponent(id)}`}>Its group, with offsets and history</a>
      </div>
      <ErrorMessage text={error} />
      <Loading when={value === undefined && error === null} />
      {value !== undefined && facts === null ? <p class="empty">No process has reported the steps of this program yet.</p> : null}
      {value === undefined || facts === null ? null : (
        <>
          <State facts={facts} verdict={value.verdict} freshness={freshness} />
          <Dated freshness={freshness} isBelowVerdict>
            <ProgramDiagram id={id} steps={facts.steps} lags={value.lags} />
            <h2>Partition assignment</h2>
            <Stages id={id} stages={stagesOf(facts.steps, facts.members, value.lags)} />
            <h2>Steps</h2>
            <Steps steps={facts.steps} />
            <CommandLine text={npxCommand("group describe", [id])} />
          </Dated>
        </>
      )}
    </>
  );
}

/** A program whose processes are members may still be stuck, so it is green only if its group is. */
function State({ facts, verdict, freshness }: { facts: ProgramStats; verdict: GroupVerdict; freshness: Freshness }): JSX.Element {
  const { members, otherVersionCount } = facts;
  const { tone, title, text } = useSeenVerdict(verdict);
  if (members.length === 0)
    return (
      <Verdict freshness={freshness} tone="bad" title="Stopped">
        No process is running. After a restart, the program resumes where it left off.
      </Verdict>
    );
  return (
    <Verdict freshness={freshness} tone={tone} title="Running">
      in {plural(members.length, "process", "processes")}
      {otherVersionCount === 0 ? null : `, ${count(otherVersionCount)} with another version of the program`}. {title}: {text}
    </Verdict>
  );
}

/** The table of stages. A stage is a group of steps with no topic between them, like a sub-topology of Kafka Streams.
 * A process whose client id differs from the program's id serves queries: its client id contains its address, and is shown as is. */
function Stages({ id, stages }: { id: string; stages: readonly StageStats[] }): JSX.Element {
  const columns = [
    { title: "Reads" },
    { title: "Behind", isNumber: true },
    { title: "Oldest unread", isNumber: true },
    { title: "Processes, with their partitions" },
  ];
  return (
    <Table label="Partition assignment" columns={columns}>
      {stages.map(({ topics, lag, lagMs, processes }) => (
        <tr key={topics.join()}>
          <th scope="row">{topics.join(", ")}</th>
          <td class="number">{lag === null ? "unknown" : count(lag)}</td>
          <td class="number">{lagMs === null ? "" : lagMs === 0 ? "–" : durationText(lagMs)}</td>
          <td>
            {processes.length === 0 ? <span class="quiet">nobody</span> : null}
            {processes.map(({ member: { memberId, clientId, instanceId, clientHost }, partitions }) => (
              <div key={memberId}>
                {clientId === id ? `${instanceId ?? clientId} at ${clientHost}` : clientId}: {ranges(partitions)}
              </div>
            ))}
          </td>
        </tr>
      ))}
    </Table>
  );
}

/** Formats ascending numbers as ranges, such as `0–3, 7`. */
function ranges(numbers: readonly number[]): string {
  const found: [number, number][] = [];
  for (const number of numbers) {
    const last = found.at(-1);
    if (last?.[1] === number - 1) last[1] = number;
    else found.push([number, number]);
  }
  return found.map(([first, last]) => (first === last ? first : `${first}–${last}`)).join(", ");
}

/** The content of the diagram as a table, for screen readers. */
function Steps({ steps }: { steps: readonly StepStats[] }): JSX.Element {
  const columns = [
    { title: "Step" },
    { title: "Topic" },
    { title: "Gets records from" },
    { title: "Records per second", isNumber: true },
    { title: "State", isNumber: true },
    { title: "Dropped" },
  ];
  return (
    <Table label="Steps" columns={columns}>
      {steps.map((step, at) => {
        const topic = step.reads ?? step.writes ?? step.looksIn;
        return (
          <tr key={at}>
            <th scope="row">
              {at + 1} {stepLabel(step)}
            </th>
            <td>{topic === undefined ? null : <a href={`#/topics/${encodeURIComponent(topic)}`}>{topic}</a>}</td>
            <td>{step.from?.map((from) => from + 1).join(", ")}</td>
            <td class="number">{step.perSecond === null ? "" : formatRate(step.perSecond)}</td>
            <td class="number">{step.stateBytes === null ? "" : bytes(step.stateBytes)}</td>
            <td>{droppedText(step.dropped)}</td>
          </tr>
        );
      })}
    </Table>
  );
}
