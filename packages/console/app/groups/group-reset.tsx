import { describeResetJobs } from "@ottla/protocol";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type AdminResult, callAdmin } from "../api.ts";
import { count, plural, readTime, timeText, zoneText } from "../format.ts";
import { Dropdown, Dialog, ErrorMessage, Loading } from "../components.tsx";
import { isPending, useLoaded } from "../records/use-loaded.ts";
import { npxCommand } from "../shell.ts";
import { partitionName } from "./group-words.ts";

/** The maximum number of partitions in the preview, and to choose from. */
const SHOWN_MAX = 100;
/** A preview asks every leader, so it waits until the user has stopped typing. */
const TYPING_PAUSE_MS = 200;

const targets = [
  ["beginning", "the beginning"],
  ["end", "the end"],
  ["time", "a time"],
  ["offset", "an offset"],
  ["shift", "the current offset, shifted"],
] as const;
type Target = (typeof targets)[number][0];
type ResetPosition = Parameters<typeof callAdmin<"planGroupReset">>[3];

/** The dialog that resets the offsets of a group, to exactly those of its preview. */
export function ResetOffsetsDialog({
  group,
  members,
  partitions,
  close,
  done,
}: {
  group: string;
  members: number;
  /** The partitions that the group reads. */
  partitions: readonly { readonly topic: string; readonly partition: number }[];
  close(): void;
  /** Called when the offsets have been reset. */
  done(): void;
}): JSX.Element {
  const [target, setTarget] = useState<Target>("beginning");
  const [dateTime, setDateTime] = useState("");
  const [shift, setShift] = useState("1");
  const [offset, setOffset] = useState("");
  // "" for all topics, a topic name, or "topic/partition".
  const [selection, setSelection] = useState("");
  const [refreshes, setRefreshes] = useState(0);
  const topics = [...new Set(partitions.map(({ topic }) => topic))];
  const [topic = "", partition] = selection.split("/");
  const chosen = selection === "" ? topics : partition === undefined ? [topic] : [{ topic, partition: Number(partition) }];
  const { ms: timestamp, problem } = readTime(dateTime);
  const { to, flag } = {
    beginning: { to: "beginning" as const, flag: ["--to-earliest"] },
    end: { to: "end" as const, flag: ["--to-latest"] },
    time: {
      to: timestamp === null ? null : { timestamp },
      flag: ["--to-datetime", timestamp === null ? "TIME" : new Date(timestamp).toISOString()],
    },
    offset: { to: /^\d+$/.test(offset) ? Number(offset) : null, flag: ["--to-offset", offset || "OFFSET"] },
    shift: { to: /^-?\d+$/.test(shift) ? { shift: Number(shift) } : null, flag: ["--shift-by", shift || "COUNT"] },
  }[target] satisfies { to: ResetPosition | null; flag: string[] };
  const preview = useLoaded(
    async (signal) => {
      await new Promise((resolve) => setTimeout(resolve, TYPING_PAUSE_MS));
      return to === null || signal.aborted ? null : await callAdmin("planGroupReset", group, chosen, to);
    },
    JSON.stringify([chosen, to, refreshes]),
  );
  const plan = preview.value ?? null;
  // The preview names the jobs that are dropped or repeated, so the button confirms that.
  const force = plan?.some(({ jobs }) => jobs?.needsForce) === true;
  const refresh = (): void => setRefreshes((before) => before + 1);
  const run = async (): Promise<void> => {
    await callAdmin("applyGroupReset", group, plan ?? [], { force }).catch((error: unknown) => {
      refresh();
      throw error;
    });
    done();
  };
  const scope = selection === "" ? ["--all-topics"] : ["--topic", selection.replace("/", ":")];
  const options = [
    ["", "all"],
    ...topics.map((each) => [each, each]),
    ...partitions
      .slice(0, SHOWN_MAX)
      .map(partitionName)
      .map((each) => [each, each]),
  ];
  return (
    <Dialog
      title={`Reset the offsets of ${group}`}
      action="Reset offsets"
      command={npxCommand("group reset-offsets", [group], [...scope, ...flag, "--execute", ...(force ? ["--force"] : [])])}
      isBlocked={plan === null}
      run={run}
      close={close}
    >
      <p class="only-read-only">This console is read-only: it shows what a reset would do, and the command that does it.</p>
      {members > 0 ? <p>The group has {plural(members, "member")}, which must be stopped before a reset.</p> : null}
      <Dropdown
        title="Topics and partitions"
        of={options.map(([value = "", title = ""]) => [value, title] as const)}
        value={selection}
        choose={setSelection}
      />
      <Dropdown title="Reset to" of={targets} value={target} choose={(value) => setTarget(value as Target)} />
      {target === "time" ? (
        <label>
          Time ({zoneText()})
          <input
            placeholder="9:05, or 2026-03-01 9:05"
            required
            value={dateTime}
            onInput={(event) => setDateTime(event.currentTarget.value)}
          />
        </label>
      ) : null}
      {target === "time" && dateTime !== "" ? (
        <p class="quiet">{timestamp === null ? problem : timeText(timestamp, { exact: true })}</p>
      ) : null}
      {target === "offset" ? (
        <label>
          Offset
          <input type="number" min={0} required value={offset} onInput={(event) => setOffset(event.currentTarget.value)} />
        </label>
      ) : null}
      {target === "shift" ? (
        <label>
          Shift by offsets; 1 skips the next one, -100 goes back by a hundred
          <input type="number" required value={shift} onInput={(event) => setShift(event.currentTarget.value)} />
        </label>
      ) : null}
      <button type="button" disabled={to === null} onClick={refresh}>
        Show what would change now
      </button>
      <ErrorMessage text={preview.error} />
      <Loading when={isPending(preview)} />
      <div class="reset-preview" role="status">
        {plan === null ? null : <Preview plan={plan} />}
      </div>
    </Dialog>
  );
}

function Preview({ plan }: { plan: AdminResult<"planGroupReset"> }): JSX.Element {
  const moves = plan.map(({ committed, offset }) => offset - (committed ?? offset));
  const again = moves.reduce((sum, move) => sum + Math.max(0, -move), 0);
  const skipped = moves.reduce((sum, move) => sum + Math.max(0, move), 0);
  const effects = [
    ...(again > 0 ? [`read ${plural(again, "offset")} again`] : []),
    ...(skipped > 0 ? [`skip ${plural(skipped, "offset")}`] : []),
  ];
  const jobs = plan.flatMap((each) => each.jobs ?? []);
  const ofOffsets = effects.length === 0 ? "No committed offset would change." : `The group would ${effects.join(" and ")}.`;
  return (
    <>
      <p>
        <b>{jobs.length === 0 ? ofOffsets : `The reset would ${describeResetJobs(jobs)}.`}</b>
      </p>
      <ul tabIndex={0} aria-label="New offsets">
        {plan.slice(0, SHOWN_MAX).map((each) => (
          <li key={partitionName(each)}>
            {partitionName(each)}: {each.committed === null ? "nothing" : count(each.committed)} → {count(each.offset)}
            {each.outside === null ? null : <span class="quiet"> ({count(each.outside)} is outside the log)</span>}
          </li>
        ))}
        {plan.length > SHOWN_MAX ? <li>and {plural(plan.length - SHOWN_MAX, "more partition")}</li> : null}
      </ul>
    </>
  );
}
