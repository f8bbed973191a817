import { acceptedForms, deletesMore, describeDeletion, plainSettingValue, unitOfSetting } from "@ottla/protocol";
import type { ComponentChildren, JSX } from "preact";
import { useContext, useState } from "preact/hooks";
import { callAdmin } from "../api.ts";
import { Dialog } from "../components.tsx";
import { bytes, durationText, readableSetting } from "../format.ts";
import { isPending, useLoaded } from "../records/use-loaded.ts";
import { npxCommand } from "../shell.ts";
import type { Setting } from "./cleanup.ts";
import { ShownTopicContext } from "./shown-topic.ts";

/** The records are counted when the user has not typed for this long. */
const TYPING_PAUSE_MS = 300;

interface Props {
  readonly topic: string;
  /** The setting as the page showed it when the dialog opened. */
  readonly setting: Setting;
  /** The documentation of the setting. */
  readonly children: ComponentChildren;
  reload(): void;
  close(): void;
}

/** The dialog that changes one setting of a topic. If that deletes records, it says how many, and has the topic's name typed. */
export function ChangeSetting({ topic, setting, children, reload, close }: Props): JSX.Element {
  const { name } = setting;
  const requireShownTopic = useContext(ShownTopicContext);
  const [text, setText] = useState(setting.value ?? "");
  // Incrementing `round` counts the records again.
  const [round, setRound] = useState(0);
  const unit = unitOfSetting(name);
  const isReset = text.trim() === "";
  const value = isReset ? null : plainSettingValue(name, text.trim());
  const isValid = isReset || value !== null;
  const changes = [{ resource: { topic }, set: { [name]: value } }];
  const deletions = useLoaded(async (signal) => {
    if (!isValid) return [];
    await new Promise((resolve) => setTimeout(resolve, TYPING_PAUSE_MS));
    signal.throwIfAborted();
    await requireShownTopic();
    return await callAdmin("estimateDeletion", changes);
  }, `${round} ${text}`);
  const [deletion] = deletions.value ?? [];
  const run = async (): Promise<void> => {
    try {
      await requireShownTopic();
      await requireSameSetting(topic, setting);
      if (deletesMore(await callAdmin("estimateDeletion", changes), deletions.value ?? [])) {
        setRound(round + 1);
        throw new Error("Nothing was changed, because the change would now delete more records than this dialog said");
      }
      await callAdmin("alterConfigs", changes);
    } finally {
      reload();
    }
  };
  return (
    <Dialog
      title={name}
      action={isReset ? "Restore default" : "Change setting"}
      command={npxCommand("topic alter", [topic], isReset ? ["--delete", name] : ["--set", `${name}=${text.trim()}`])}
      {...(deletion !== undefined && { confirm: topic })}
      isBlocked={!isValid || isPending(deletions)}
      run={run}
      close={close}
    >
      {children}
      <label>
        Value; empty for the default
        <input value={text} onInput={(event) => setText(event.currentTarget.value)} autocomplete="off" />
      </label>
      {unit === null ? null : (
        <p class={isValid ? "quiet" : "reason"} role="status">
          {meaningOf(name, value)}Enter {acceptedForms(unit)}.
        </p>
      )}
      {deletion === undefined ? null : (
        <p class="problem" role="alert">
          {describeDeletion(deletion)} This cannot be undone.
        </p>
      )}
    </Dialog>
  );
}

/** How a time or a size was understood, as a sentence. Empty for a special value, such as -1. */
function meaningOf(name: string, value: string | null): string {
  if (value === null || Number(value) < 0) return "";
  return `That is ${readableSetting({ name, value }) || (name.endsWith(".ms") ? durationText : bytes)(Number(value))}. `;
}

async function requireSameSetting(topic: string, { name, value, source }: Setting): Promise<void> {
  const [described] = await callAdmin("describeConfigs", [{ topic }], { names: [name] });
  const current = described?.configs.find((each) => each.name === name);
  if (current?.value !== value || current.source !== source)
    throw new Error(`Nothing was changed, because somebody has set ${name} to ${current?.value} meanwhile. Close this dialog to see it`);
}
