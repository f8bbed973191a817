import { jobCounts } from "@ottla/protocol";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { callAdmin } from "../api.ts";
import { CommandLine, ErrorMessage, Loading } from "../components.tsx";
import { count, timeText } from "../format.ts";
import type { Freshness } from "../freshness.ts";
import { linkTo } from "../route.ts";
import { npxCommand } from "../shell.ts";
import { type Column, SortedTable } from "../sorted-table.tsx";
import { useTarget } from "../target.ts";
import { usePolled } from "../use-polled.ts";
import { Dated, Verdict } from "../verdict.tsx";
import { findDeadLetterTopics } from "./dead-letter-topics.ts";
import { DeleteGroupDialog } from "./delete-group.tsx";
import { describeGroupEvent } from "./group-history.ts";
import { ResetOffsetsDialog } from "./group-reset.tsx";
import { memberName, partitionName, stateText } from "./group-words.ts";
import { LagChart } from "./lag-display.tsx";
import { HOUR_MS, isGrowing, loadSamples, pointsOf } from "./lag-points.ts";
import { lagEveryMs, totalLag } from "./lags.ts";
import { type GroupData, loadGroup } from "./load-group.ts";
import { ageColumn, countColumn, partitionColumn } from "./partition-columns.tsx";
import { JobStates, SharePartitions } from "./share-group.tsx";
import { useSeenVerdict } from "./use-seen-verdict.ts";

const SLOW_EVERY_MS = 300_000;
const SHOWN_TOPICS_MAX = 20;
/** A verdict ends with at most this many hints. Each is about one topic. */
const HINTS_MAX = 2;

/** The page of one consumer group or share group: its lag and the reason for it, its members and rebalance history. */
export function GroupView({ group }: { group: string }): JSX.Element {
  const { kind } = useTarget();
  const latest = useRef<GroupData | undefined>(undefined);
  const everyMs = (data: GroupData | undefined): number => lagEveryMs(1, (data?.lags.length ?? 0) + (data?.jobs.length ?? 0));
  const { value, error, freshness, reload } = usePolled(() => loadGroup(group, kind, latest.current), everyMs, `group ${group}`);
  latest.current = value;
  const [dialog, setDialog] = useState<"reset" | "delete" | null>(null);
  const isShare = value?.described.type === "share";
  const partitions = (isShare ? value.jobs : value?.lags) ?? [];
  return (
    <>
      <div class="title group-title">
        <h1>
          {group}
          {isShare ? <span class="badge">share group</span> : null}
        </h1>
        <div class="buttons">
          <button type="button" disabled={partitions.length === 0} onClick={() => setDialog("reset")}>
            <span class="changes">Reset offsets…</span>
            <span class="only-read-only">Preview a reset…</span>
          </button>
          <button type="button" class="danger changes" onClick={() => setDialog("delete")}>
            Delete group…
          </button>
        </div>
      </div>
      <ErrorMessage text={error} />
      <Loading when={value === undefined && error === null} />
      {value === undefined ? null : <GroupVerdict data={value} freshness={freshness} />}
      {value === undefined ? null : (
        <Dated freshness={freshness} isBelowVerdict>
          {isShare && kind === "kafka" ? null : <Lag data={value} />}
          <Facts data={value} />
          {partitions.length === 0 ? null : <h2>Partitions</h2>}
          {value.jobs.length === 0 ? null : <SharePartitions jobs={value.jobs} />}
          {value.lags.length === 0 ? null : (
            <SortedTable
              label="Partitions"
              columns={lagColumns}
              rows={value.lags}
              keyOf={partitionName}
              order={{ by: "Lag", descending: true }}
              pageSize={50}
            />
          )}
          <Members data={value} />
          {isShare || kind === "kafka" ? null : (
            <Rebalances group={group} generation={value.described.generation} state={value.described.state} />
          )}
          <CommandLine text={npxCommand("group describe", [group])} />
        </Dated>
      )}
      {dialog === "delete" ? <DeleteGroupDialog group={group} close={() => setDialog(null)} /> : null}
      {dialog === "reset" && value !== undefined ? (
        <ResetOffsetsDialog
          group={group}
          members={value.described.members.length}
          partitions={partitions}
          close={() => setDialog(null)}
          done={reload}
        />
      ) : null}
    </>
  );
}

function GroupVerdict({ data, freshness }: { data: GroupData; freshness: Freshness }): JSX.Element {
  const verdict = useSeenVerdict(data.verdict);
  const hints = verdict.tone === "good" ? [] : [...new Set(data.lags.flatMap(({ hint }) => hint ?? []))];
  return (
    <Verdict freshness={freshness} tone={verdict.tone} title={`${verdict.title}.`}>
      {[verdict.text, ...hints.slice(0, HINTS_MAX)].join(" ")}{" "}
      {verdict.isAboutTransaction ? <a href="#/transactions">Show transactions</a> : null}
    </Verdict>
  );
}

/** The lag and its chart. */
function Lag({ data }: { data: GroupData }): JSX.Element | null {
  const { group, type } = data.described;
  const { kind } = useTarget();
  const samples = usePolled(() => loadSamples(kind === "kafka" ? [] : [group], HOUR_MS), SLOW_EVERY_MS, `samples of ${group}`);
  const points = pointsOf(group, samples.value?.get(group));
  const growing = data.verdict.tone !== "good" && isGrowing(points);
  const isShare = type === "share";
  const jobs = jobCounts(data.jobs);
  const lag = isShare ? jobs.unfinished : totalLag(data.lags);
  if (lag === null) return null;
  return (
    <div class="group-lag">
      <div>
        <p>
          <b class={growing ? "growing" : ""}>{count(lag)}</b>{" "}
          {isShare ? `unfinished ${lag === 1 ? "job" : "jobs"}${lag > 0 ? " at most" : ""}` : `${lag === 1 ? "offset" : "offsets"} of lag`}
          {growing ? <span class="badge growing">growing</span> : null}
        </p>
        {isShare ? <JobStates jobs={data.jobs} /> : null}
      </div>
      <LagChart label={`${isShare ? "Unfinished jobs" : "Lag"}${kind === "kafka" ? " since this tab was opened" : ""}`} points={points} />
    </div>
  );
}

function Facts({ data: { described, lags, jobs } }: { data: GroupData }): JSX.Element {
  const { group, type, state, members } = described;
  const assigned = members.flatMap((member) => member.assigned);
  const topics = [...new Set([...lags, ...jobs, ...assigned].map(({ topic }) => topic))].sort();
  const { kind } = useTarget();
  // Listing topics costs Kafka the metadata of all partitions. The first dead job is a reason to look again at once.
  const { value: deadLetters = [] } = usePolled(
    () => findDeadLetterTopics(group, type === "share", topics),
    (found = []) => (kind === "ottla" && found.length === 0 ? 30_000 : SLOW_EVERY_MS),
    `dead letters of ${group} ${jobCounts(jobs).givenUp > 0}`,
  );
  const links = (names: readonly string[]): JSX.Element => (
    <dd>
      {names.slice(0, SHOWN_TOPICS_MAX).map((topic) => (
        <a key={topic} href={linkTo(["topics", topic])}>
          {topic}
        </a>
      ))}
      {names.length > SHOWN_TOPICS_MAX ? `and ${count(names.length - SHOWN_TOPICS_MAX)} more` : null}
    </dd>
  );
  return (
    <dl class="group-facts">
      <dt>State</dt>
      <dd>{stateText(state)}</dd>
      {topics.length === 0 ? null : <dt>Topics</dt>}
      {topics.length === 0 ? null : links(topics)}
      {deadLetters.length === 0 ? null : <dt>Dead letters</dt>}
      {deadLetters.length === 0 ? null : links(deadLetters)}
    </dl>
  );
}

const lagColumns: Column<GroupData["lags"][number]>[] = [
  partitionColumn(),
  countColumn("Lag", ({ lag }) => lag, { hidesOnPhone: false }),
  ageColumn("Oldest unread", ({ lagMs }) => lagMs),
  countColumn("Committed offset", ({ committed }) => committed),
  countColumn("End offset", ({ end }) => end),
  {
    title: "Member",
    hidesOnPhone: true,
    sortBy: ({ owner }) => (owner === null ? null : memberName(owner)),
    cell: ({ owner }) => (owner === null ? <span class="quiet">none</span> : memberName(owner)),
  },
];

function Members({ data: { described, lags } }: { data: GroupData }): JSX.Element | null {
  if (described.members.length === 0) return null;
  const lagByMember = new Map<string, number>();
  for (const { owner, lag } of lags)
    if (owner !== null && lag !== null) lagByMember.set(owner.memberId, (lagByMember.get(owner.memberId) ?? 0) + lag);
  type Member = GroupData["described"]["members"][number];
  const columns: Column<Member>[] = [
    { title: "Member", sortBy: memberName, cell: memberName },
    {
      title: "Subscription",
      hidesOnPhone: true,
      cell: ({ topics, pattern }) => [...topics, ...(pattern === "" ? [] : [`all that match ${pattern}`])].join(", "),
    },
    countColumn("Partitions", ({ assigned }) => assigned.length, { hidesOnPhone: false }),
    ...(described.type === "share"
      ? []
      : [countColumn<Member>("Lag", ({ memberId }) => lagByMember.get(memberId) ?? null, { hidesOnPhone: false })]),
  ];
  return (
    <>
      <h2>Members</h2>
      <SortedTable label="Members" columns={columns} rows={described.members} keyOf={({ memberId }) => memberId} pageSize={50} />
    </>
  );
}

/** Loads again when `generation` or `state` changes. */
function Rebalances({ group, generation, state }: { group: string; generation: number; state: string }): JSX.Element | null {
  const { value: events = [] } = usePolled(() => callAdmin("groupHistory", group), 30_000, `history of ${group} ${generation} ${state}`);
  if (events.length === 0) return null;
  return (
    <>
      <h2>Why partitions moved</h2>
      <ul class="events">
        {events
          .slice(-30)
          .toReversed()
          .map((event) => (
            <li key={event.number}>
              <time>{timeText(event.timeMs)}</time> {describeGroupEvent(event)}
            </li>
          ))}
      </ul>
    </>
  );
}
