import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { callAdmin } from "../api.ts";
import { Dialog, ErrorMessage, Loading } from "../components.tsx";
import { plural } from "../format.ts";
import { isPending, type Loaded, useLoaded } from "../records/use-loaded.ts";
import { linkTo } from "../route.ts";
import { npxCommand } from "../shell.ts";
import { hasPolicy, type Setting } from "./cleanup.ts";
import { loadOffsets, type OffsetRange } from "./partition-facts.ts";
import { RecentClients } from "./topic-clients.tsx";

/** The time limit for listing a topic's clients. It is short, so that brokers that do not answer cannot hold up a deletion. */
const CLIENTS_TIMEOUT_MS = 5_000;

/** A topic as a dialog shows it. */
interface Contents {
  readonly id: string;
  /** By partition; null if a leader does not answer. */
  readonly ranges: ReadonlyMap<number, OffsetRange> | null;
}

async function loadContents(name: string): Promise<Contents> {
  const [topic] = await callAdmin("describeTopics", [name]);
  if (topic === undefined) throw new Error(`There is no topic ${name}`);
  const ranges = (await loadOffsets([topic]).catch(() => null))?.get(name);
  return { id: topic.id, ranges: ranges?.size === topic.partitions.length ? ranges : null };
}

function total(ranges: ReadonlyMap<number, OffsetRange>, of: (range: OffsetRange) => number): number {
  return [...ranges.values()].reduce((sum, range) => sum + of(range), 0);
}

/** Transaction markers and compaction leave offsets without a record, so the count is an upper bound. */
function lossText({ ranges }: Contents): string {
  if (ranges === null) return "The number of its records is unknown, because the leader of a partition does not answer.";
  const offsets = total(ranges, ({ start, end }) => end - start);
  return offsets === 0 ? "It has no records." : `This deletes up to ${plural(offsets, "record")}.`;
}

function Loss({ of: shown }: { of: Loaded<Contents> }): JSX.Element {
  return (
    <>
      <Loading when={isPending(shown)} />
      <ErrorMessage text={shown.error} />
      {shown.value === undefined ? null : (
        <p>
          <b>{lossText(shown.value)}</b>
        </p>
      )}
    </>
  );
}

export function EmptyTopic({ topic, settings, close }: { topic: string; settings: readonly Setting[]; close(): void }): JSX.Element {
  const shown = useLoaded(() => loadContents(topic), topic);
  const { id = "", ranges = null } = shown.value ?? {};
  const run = async (): Promise<void> => {
    await callAdmin(
      "deleteRecords",
      Array.from(ranges ?? [], ([partition, { end }]) => ({ topic, ifTopicId: id, partition, before: end })),
    );
    leaveTopic(topic, ["topics", topic, "partitions"]);
  };
  const trim = npxCommand("topic trim", [topic], ["--before", "end"]);
  if (hasPolicy(settings, "compact") && !hasPolicy(settings, "delete")) {
    // The user pastes these commands together. Without --execute, the first would read the next line as its confirmation.
    const setPolicy = (policy: string): string => npxCommand("topic alter", [topic], ["--set", `cleanup.policy=${policy}`, "--execute"]);
    const command = [setPolicy("compact,delete"), trim, setPolicy("compact")].join("\n");
    return (
      <Dialog
        title={`${topic} is compacted, and cannot be emptied`}
        action="Empty topic"
        isBlocked
        command={command}
        run={run}
        close={close}
      >
        <p>
          A compacted topic keeps the latest record of each key. To delete one key, write a tombstone: a record with that key and no value.
        </p>
        <p>To delete all records, allow deletion for a moment. Applications that have read the topic keep their copy of it.</p>
      </Dialog>
    );
  }
  return (
    <Dialog
      title={`Delete all records of ${topic}`}
      action="Empty topic"
      confirm={topic}
      isBlocked={ranges === null}
      command={trim}
      run={run}
      close={close}
    >
      <Loss of={shown} />
      <p>
        This cannot be undone, and includes records that groups have not read yet. Records that arrive from now on are kept, and so are the
        topic's partitions and settings.
      </p>
    </Dialog>
  );
}

export function DeleteTopic({ topic, close }: { topic: string; close(): void }): JSX.Element {
  const shown = useLoaded(() => loadContents(topic), topic);
  const { id = "", ranges = null } = shown.value ?? {};
  const clients = useLoaded(() => callAdmin("describeTopicClients", topic, { timeoutMs: CLIENTS_TIMEOUT_MS }), topic);
  // The user is warned only once, because otherwise a topic whose producers go on could never be deleted.
  const [isWarned, setWarned] = useState(false);
  const run = async (): Promise<void> => {
    const now = isWarned || ranges === null ? null : await loadContents(topic);
    const arrived = now?.id === id && now.ranges && ranges ? total(now.ranges, ({ end }) => end) - total(ranges, ({ end }) => end) : 0;
    if (arrived > 0) {
      setWarned(true);
      throw new Error(
        `Nothing was deleted, because the topic is still written to: ${plural(arrived, "more record")} arrived while this dialog was open. Confirm again to delete it with all that arrive.`,
      );
    }
    await callAdmin("deleteTopics", [{ name: topic, id }]);
    leaveTopic(topic, ["topics"]);
  };
  return (
    <Dialog
      title={`Delete ${topic} with all its records`}
      action="Delete topic"
      confirm={topic}
      isBlocked={shown.value === undefined || isPending(clients)}
      command={npxCommand("topic delete", [topic])}
      run={run}
      close={close}
    >
      <Loss of={shown} />
      <RecentClients of={clients} />
    </Dialog>
  );
}

/** The answer may come after the user has closed the dialog and gone to another page. */
function leaveTopic(topic: string, path: readonly string[]): void {
  if (location.hash.startsWith(`${linkTo(["topics", topic])}/`)) location.hash = linkTo(path);
}
