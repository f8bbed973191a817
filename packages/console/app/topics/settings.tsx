import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { callAdmin } from "../api.ts";
import { ErrorMessage, Filter, Loading } from "../components.tsx";
import { readableSetting } from "../format.ts";
import { Table } from "../table.tsx";
import { passesFilter, useFilter } from "../use-filter.ts";
import { usePolled } from "../use-polled.ts";
import { ChangeSetting } from "./change-setting.tsx";
import type { Setting } from "./cleanup.ts";
import { DeleteTopic, EmptyTopic } from "./delete-dialogs.tsx";

/** A topic's settings, without those that are stored only for compatibility with Kafka. */
export function Settings({ topic, changed }: { topic: string; changed(): void }): JSX.Element {
  const load = async (): Promise<readonly Setting[]> => (await callAdmin("describeConfigs", [{ topic }]))[0]?.configs ?? [];
  const { value, error, reload } = usePolled(load, 30_000, `settings of ${topic}`);
  const [editedSetting, setEditedSetting] = useState<Setting | null>(null);
  const [dialog, setDialog] = useState<"empty" | "delete" | null>(null);
  const [filter, setFilter] = useFilter();
  const close = (): void => setDialog(null);
  const reloadAll = (): void => {
    reload();
    changed();
  };
  return (
    <>
      <div class="toolbar topic-settings-bar">
        <Filter title="Find a setting" text={filter} change={setFilter} />
        <button type="button" class="danger changes" disabled={value === undefined && error === null} onClick={() => setDialog("empty")}>
          Empty topic…
        </button>
        <button type="button" class="danger changes" onClick={() => setDialog("delete")}>
          Delete topic…
        </button>
      </div>
      {dialog === "empty" ? <EmptyTopic topic={topic} settings={value ?? []} close={close} /> : null}
      {dialog === "delete" ? <DeleteTopic topic={topic} close={close} /> : null}
      <ErrorMessage text={error} />
      <Loading when={value === undefined && error === null} />
      {value === undefined ? null : (
        <Table
          kind="stacks"
          label="Settings"
          columns={[{ title: "Setting" }, { title: "Value" }, { title: "Set by" }, { title: "Action" }]}
        >
          {value
            .filter(({ name, withoutEffect }) => !withoutEffect && passesFilter(name, filter))
            .toSorted((a, b) => Number(b.source === "topic") - Number(a.source === "topic") || a.name.localeCompare(b.name))
            .map((setting) => (
              <tr key={setting.name}>
                <th scope="row">
                  {setting.name}
                  <Documentation setting={setting} />
                </th>
                <td class="value">
                  {setting.value}
                  <p class="explains">{readableSetting(setting)}</p>
                </td>
                <td>{setting.source === "topic" ? <b>this&nbsp;topic</b> : setting.source}</td>
                <td>
                  <button
                    type="button"
                    class="small changes"
                    onClick={() => setEditedSetting(setting)}
                    aria-label={`Change ${setting.name}`}
                  >
                    Change
                  </button>
                </td>
              </tr>
            ))}
        </Table>
      )}
      {editedSetting === null ? null : (
        <ChangeSetting topic={topic} setting={editedSetting} reload={reloadAll} close={() => setEditedSetting(null)}>
          <p>{withoutMarkup(editedSetting.documentation)}</p>
        </ChangeSetting>
      )}
    </>
  );
}

/** Kafka explains some settings in ten lines, so a long text is cut after a sentence at first. */
function Documentation({ setting }: { setting: Setting }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const text = withoutMarkup(setting.documentation);
  const start = text.length > 240 ? /^.{40,}?\.(?=\s+[A-Z])/s.exec(text)?.[0] : undefined;
  if (start === undefined) return <p class="explains">{text}</p>;
  return (
    <p class="explains">
      {isOpen ? text : start}{" "}
      <button type="button" class="more-text" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        {isOpen ? "Less" : "More"}
      </button>
    </p>
  );
}

/** Kafka documents its settings in HTML. */
function withoutMarkup(documentation: string): string {
  return documentation.replaceAll(/<\/?(?:code|a|b|i|em)\b[^>]*>/g, "").replaceAll(/<\/?(?:p|br|ul|ol|li)\b[^>]*>/g, " ");
}
