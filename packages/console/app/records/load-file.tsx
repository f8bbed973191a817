import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { callAdmin } from "../api.ts";
import { Dialog, Dropdown, ErrorMessage } from "../components.tsx";
import { plural } from "../format.ts";
import { npxCommand } from "../shell.ts";
import { ImportDialog } from "./import-dialog.tsx";
import { type CheckedFile, checkFile, FileChangedError } from "./import-upload.ts";
import { choices, labels, NUMBER_COLUMNS_LABEL } from "./import-wording.ts";
import { SchemaLink } from "./schema-label.tsx";
import { useRegistryFlags, useTopicSchemas } from "./topic-schemas.ts";
import { isPending, useLoaded } from "./use-loaded.ts";

type OptionName = keyof typeof labels;
/** What the user has entered, by the name of the option. A checked box is true. */
type Entries = Partial<Record<OptionName | "number-columns", string | boolean>>;

function formatOf(name: string): string {
  if (/\.(json|jsonl|ndjson)(\.gz)?$/i.test(name)) return "json";
  return /\.(csv|tsv)(\.gz)?$/i.test(name) ? "csv" : "line";
}

/** Whether a file begins like records that the console or `ottla consume --json` has saved, and if so, whether they were decoded. */
async function savedFormOf(file: File | null): Promise<"stored" | "decoded" | null> {
  const start = (await file?.slice(0, 1 << 20).text()) ?? "";
  if (!/^{"topic":"[^"]*","partition":\d+,"offset":/.test(start)) return null;
  return /^{"topic":.{1,350}?"timestamp":-?\d+,"(key|value)Schema":/m.test(start) ? "decoded" : "stored";
}

/** The options that have an effect, in the order of their fields. */
function optionsFor({ format, numbers }: Entries, encodes: boolean): OptionName[] {
  const ofNumbers: OptionName[] = encodes ? ["decimal"] : numbers === true ? ["numbers", "decimal"] : ["numbers"];
  const ofCsv: OptionName[] = format === "csv" ? ["key-column", "delimiter", "columns", "header-row", "no-quotes", ...ofNumbers] : [];
  const ofRecords: OptionName[] = format === "json" || format === "json-records" ? ["timestamps", "repartition"] : [];
  return ["format", ...ofCsv, ...ofRecords, "encoding", "lines"];
}

/** Each option that is set, as a flag of `ottla produce` with its value. "" is a flag without a value. */
function flagsOf(entries: Entries, encodes: boolean): (readonly [string, string])[] {
  const given = optionsFor(entries, encodes).flatMap((name) => {
    const entry = entries[name] ?? false;
    if (entry === false || entry === "") return [];
    return [[name, entry === true ? "" : name === "lines" ? `${entry}-` : entry.trim()] as const];
  });
  return encodes ? [...given, ["encode", ""]] : given;
}

function parameterOf([name, value]: readonly [string, string], entries: Entries): readonly [string, string] {
  if (name === "no-quotes") return ["quotes", "false"];
  return [name, name === "numbers" ? String(entries["number-columns"] ?? "") : value];
}

/**
 * The dialog that uploads a JSON, CSV or text file and produces its records to a topic. The whole file is checked first. At the end it
 * calls `written` with a message for the user, which says how many records were written.
 */
export function LoadFileDialog({ topic, close, written }: { topic: string; close(): void; written(message: string): void }): JSX.Element {
  const [file, setFile] = useState<File | null>(null);
  const fileInput = useRef<HTMLInputElement>(null);
  const [entries, setEntries] = useState<Entries>({ format: "json" });
  const enter = (name: keyof Entries, entry: string | boolean): void => setEntries((before) => ({ ...before, [name]: entry }));
  const described = useLoaded(async () => (await callAdmin("describeTopics", [topic]))[0], topic);
  const subjects = useTopicSchemas(topic);
  const schema = subjects.value?.value;
  const saved = useLoaded(() => savedFormOf(file), file);
  const savedForm = saved.value;
  // Saved records go back as they were stored, so only decoded ones are encoded.
  const encodes = (entries.encode ?? (savedForm === "decoded" || (savedForm !== "stored" && schema !== undefined))) === true;
  const registryFlags = useRegistryFlags();
  /** How many records the running check has read; null while none runs. */
  const [checkedRecords, setCheckedRecords] = useState<number | null>(null);
  const checked = useRef<CheckedFile | null>(null);
  const [importing, setImporting] = useState<CheckedFile | null>(null);
  const [closed] = useState(() => new AbortController());
  useEffect(() => () => closed.abort(), []);

  const title = `Load a file into ${topic}`;
  const ended = (message: string): void => {
    written(message);
    close();
  };
  if (importing !== null) return <ImportDialog title={title} checked={importing} ended={ended} />;

  const flags = flagsOf(entries, encodes);
  const choose = (chosen: File | undefined): void => {
    setFile(chosen ?? null);
    if (chosen !== undefined) enter("format", formatOf(chosen.name));
  };
  const check = async (): Promise<void> => {
    if (file === null || described.value === undefined) return;
    const { id: topicId, partitions } = described.value;
    const upload = { topic, topicId, partitions: partitions.length, file, options: flags.map((flag) => parameterOf(flag, entries)) };
    setCheckedRecords(0);
    try {
      checked.current = await checkFile(upload, closed.signal, setCheckedRecords);
    } catch (error) {
      // Otherwise choosing the same file again would count as no change.
      if (error instanceof FileChangedError && fileInput.current !== null) fileInput.current.value = "";
      throw error;
    } finally {
      setCheckedRecords(null);
    }
  };

  const text = (name: keyof Entries, label: string, placeholder = "", type: "text" | "number" = "text"): JSX.Element => (
    <label key={name}>
      {label}
      <input
        {...(type === "number" && { type, min: 1 })}
        value={String(entries[name] ?? "")}
        placeholder={placeholder}
        onInput={(event) => enter(name, event.currentTarget.value)}
        autocomplete="off"
      />
    </label>
  );
  const box = (name: OptionName, label: ComponentChildren, isChecked = entries[name] === true): JSX.Element => (
    <label key={name} class="check">
      <input type="checkbox" checked={isChecked} onChange={(event) => enter(name, event.currentTarget.checked)} />
      <span>{label}</span>
    </label>
  );
  const fieldOf = (name: OptionName): ComponentChildren => {
    const label = labels[name];
    if (name in choices) {
      const of = choices[name as keyof typeof choices];
      return <Dropdown key={name} title={label} of={of} value={String(entries[name] ?? "")} choose={(value) => enter(name, value)} />;
    }
    if (name === "key-column") return text(name, `${label}; may be empty`);
    if (name === "columns") return text(name, `${label}, if there is no header row`, "id,name");
    if (name === "lines") return text(name, label, "1", "number");
    if (name === "header-row") return box(name, `${label}, even if it looks like data`);
    if (name === "numbers" && entries.numbers === true) return [box(name, label), text("number-columns", NUMBER_COLUMNS_LABEL, "all")];
    return box(name, label);
  };
  const commandFlags = flags.flatMap(([name, value]) => (value === "" ? [`--${name}`] : [`--${name}`, value]));
  const schemaName = savedForm === "decoded" || schema === undefined ? "the schemas that the records name" : <SchemaLink schema={schema} />;
  return (
    <Dialog
      title={title}
      action="Load file"
      isBlocked={described.value === undefined || isPending(subjects) || isPending(saved)}
      command={npxCommand("produce", [topic], [...commandFlags, ...(encodes ? registryFlags : []), "-f", file?.name ?? "records.jsonl"])}
      run={check}
      close={() => (checked.current === null ? close() : setImporting(checked.current))}
    >
      <label>
        File
        <input ref={fileInput} type="file" required onChange={(event) => choose(event.currentTarget.files?.[0])} />
      </label>
      {optionsFor(entries, encodes).flatMap(fieldOf)}
      {schema === undefined && savedForm !== "decoded" ? null : box("encode", [`${labels.encode} with `, schemaName], encodes)}
      {subjects.error === null ? null : (
        <p class="reason">The topic's schema is unknown, because the registry cannot be read: {subjects.error}</p>
      )}
      <ErrorMessage text={described.error} />
      {checkedRecords === null ? null : (
        <p role="status">
          <progress />
          Checking before anything is written: {plural(checkedRecords, "record")}…
        </p>
      )}
    </Dialog>
  );
}
