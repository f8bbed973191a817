import { createContext, type JSX } from "preact";
import { useContext, useState } from "preact/hooks";
import { post, request } from "../api.ts";
import { Dialog } from "../components.tsx";
import { count, plural } from "../format.ts";
import { npxCommand } from "../shell.ts";
import { ShownTopicContext } from "../topics/shown-topic.ts";
import { editOf, type OutgoingRecord } from "./outgoing-record.ts";
import type { DisplayRecord } from "./record-store.ts";
import { placeOf } from "./stored-records.ts";
import { isPending, useLoaded } from "./use-loaded.ts";

/** Null until the cluster has answered. */
type IsSentBack = (record: DisplayRecord) => boolean | null;

/** Whether a dead letter of the topic that is shown has been sent back. */
export const SentBackContext = createContext<IsSentBack>(() => false);

const pathOf = (topic: string): string => `api/topics/${encodeURIComponent(topic)}/send-back`;

/** Asks the cluster which dead letters have been sent back. If that fails none counts as sent, and the server still sends none twice.
 * @param round null while no dead letter is shown; a new number asks again */
export function useSentBack(topic: string, round: number | null): IsSentBack {
  const loaded = useLoaded(async (signal) => {
    if (round === null) return {};
    const response = await request(pathOf(topic), { signal });
    return ((await response.json()) as { sent: Record<number, [from: number, until: number][]> }).sent;
  }, `${topic} ${round}`);
  if (isPending(loaded)) return () => null;
  return ({ partition, offset }) => loaded.value?.[partition]?.some(([from, until]) => from <= offset && offset < until) === true;
}

interface SentBack {
  readonly sent: readonly { readonly topic: string; readonly group: string | null; readonly records: number }[];
  readonly sentBefore: number;
  readonly leftBehind: readonly string[];
}

interface SendBackOptions {
  readonly again: boolean;
  /** Writes to the original topic, even if it is compacted. */
  readonly allGroups: boolean;
}

export function sendBackCommand(topic: string, letters: readonly DisplayRecord[], { again, allGroups }: SendBackOptions): string {
  const flags = [
    ...letters.flatMap((each) => ["--record", placeOf(each)]),
    ...(again ? ["--again"] : []),
    ...(allGroups ? ["--all-groups", "--force"] : []),
  ];
  return npxCommand("topic send-back", [topic], flags);
}

/** Sends dead letters of a topic back.
 * @param edited what to send in place of the only dead letter
 * @returns a message for the user
 * @throws Error with the message of the node, also if only some could not be sent */
export async function sendBack(
  topic: string,
  letters: readonly DisplayRecord[],
  options: SendBackOptions,
  edited?: OutgoingRecord,
): Promise<string> {
  const body = JSON.stringify({ records: letters.map(placeOf), ...options, force: options.allGroups, edited: edited && editOf(edited) });
  const { sent, sentBefore, leftBehind } = (await (await post(pathOf(topic), body)).json()) as SentBack;
  const outcomes = sent.map(({ topic, group, records }) => `Sent back to ${group === null ? topic : `group ${group}`}: ${count(records)}`);
  const message = [...outcomes, ...(sentBefore > 0 ? [`Left out, because sent back before: ${count(sentBefore)}`] : []), ...leftBehind];
  if (leftBehind.length > 0) throw new Error(message.join(". "));
  return message.join(". ");
}

/** The choice to write to the original topic. It appears only once an attempt has failed, next to the message that says why. */
export function useAllGroups(): { allGroups: boolean; checkbox: JSX.Element | null; offer(error: unknown): never } {
  const [state, setState] = useState<"hidden" | "off" | "on">("hidden");
  const checkbox = (
    <label class="check">
      <input type="checkbox" checked={state === "on"} onChange={(event) => setState(event.currentTarget.checked ? "on" : "off")} /> All
      groups: write to the original topic, where every group processes the records again and they may replace newer values of their keys
    </label>
  );
  return {
    allGroups: state === "on",
    checkbox: state === "hidden" ? null : checkbox,
    offer(error) {
      if (state === "hidden") setState("off");
      throw error;
    },
  };
}

/** The dialog that sends dead letters of `topic` back to the topics that they came from. */
export function SendBackDialog({
  topic,
  letters: shown,
  close,
  written,
}: {
  topic: string;
  letters: readonly OutgoingRecord[];
  close(): void;
  written(message: string): void;
}): JSX.Element {
  // Dead letters that arrive while the dialog is open are not sent.
  const [letters] = useState(shown);
  const { allGroups, checkbox, offer } = useAllGroups();
  const sources = letters.flatMap(({ source }) => source ?? []);
  const options = { again: false, allGroups };
  const requireShownTopic = useContext(ShownTopicContext);
  const run = async (): Promise<void> => {
    // The same offsets of a new topic are other records.
    await requireShownTopic();
    written(await sendBack(topic, sources, options).catch(offer));
  };
  return (
    <Dialog
      title={`Send ${plural(letters.length, "record")} back to ${[...new Set(letters.map((letter) => letter.topic))].join(", ")}`}
      action="Send back"
      command={sendBackCommand(topic, sources, options)}
      run={run}
      close={close}
    >
      <p>Each record goes only to the group that failed to process it. It also stays in this topic.</p>
      {checkbox}
    </Dialog>
  );
}
