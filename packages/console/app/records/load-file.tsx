import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { request } from "../api.ts";
import { produceResultMessage } from "./outgoing-record.ts";
import { Dropdown, Dialog } from "../components.tsx";
import { npxCommand } from "../shell.ts";
import { SchemaLink } from "./schema-label.tsx";
import { useRegistryFlags, useTopicSchemas } from "./topic-schemas.ts";
import { isPending, useLoaded } from "./use-loaded.ts";

const kinds = {
  json: { title: "JSON: a value on each line, or a list", type: "application/json", flags: ["--format", "json"] },
  "json-values": { title: "JSON: each object is stored whole (json-values)", type: "application/json", flags: [] },
  "json-records": { title: "JSON: each object has a key and a value (json-records)", type: "application/json", flags: [] },
  csv: { title: "CSV: each row becomes a JSON object", type: "text/csv", flags: ["--format", "csv"] },
  text: { title: "Text: each line is a record", type: "text/plain", flags: [] },
} as const;
type Kind = keyof typeof kinds;

/** The encodings to choose from. UTF-8, and UTF-16 with a byte-order mark, are detected. Older Windows programs use the other encodings. */
const encodings = [
  ["", "UTF-8 or UTF-16"],
  ["windows-1252", "Windows, Western Europe"],
  ["windows-1250", "Windows, Central Europe"],
  ["windows-1251", "Windows, Cyrillic"],
  ["windows-1254", "Windows, Turkish"],
  ["shift_jis", "Japanese (Shift JIS)"],
  ["gbk", "Chinese (GBK)"],
  ["euc-kr", "Korean (EUC-KR)"],
] as const;
const delimiters = [
  ["", "detect automatically"],
  [",", "comma"],
  [";", "semicolon"],
  ["\\t", "tab"],
] as const;

const decimalMarks = [
  ["", "detect automatically"],
  ["point", "point: 1,200.50"],
  ["comma", "comma: 1.200,50"],
] as const;
const timestampChoices = [
  ["", "keep them, but stop if retention would delete a record"],
  ["now", "now"],
  ["keep", "keep them, even if retention deletes the records"],
] as const;

function kindOf(name: string): Kind {
  if (/\.(json|jsonl|ndjson)$/i.test(name)) return "json";
  return /\.(csv|tsv)$/i.test(name) ? "csv" : "text";
}

/** Whether a file begins like records that the console or `ottla consume --json` has saved, and if so, whether they were decoded. */
async function savedFormOf(file: File | null): Promise<"stored" | "decoded" | null> {
  const start = (await file?.slice(0, 1 << 20).text()) ?? "";
  if (!/^{"topic":"[^"]*","partition":\d+,"offset":/.test(start)) return null;
  return /^{"topic":.{1,350}?"timestamp":-?\d+,"(key|value)Schema":/m.test(start) ? "decoded" : "stored";
}

/**
 * The dialog that uploads a JSON, CSV or text file and produces its records to a topic. After the upload it calls `written` with a message
 * for the user, which says how many records were written.
 */
export function LoadFileDialog({ topic, close, written }: { topic: string; close(): void; written(message: string): void }): JSX.Element {
  const [file, setFile] = useState<File | null>(null);
  const [kind, setKind] = useState<Kind>("json");
  const [keyColumn, setKeyColumn] = useState("");
  const [encoding, setEncoding] = useState("");
  const [delimiter, setDelimiter] = useState("");
  const [parsesNumbers, setParsesNumbers] = useState(false);
  const [columns, setColumns] = useState("");
  const [hasHeaderRow, setHasHeaderRow] = useState(false);
  const [decimal, setDecimal] = useState("");
  const [timestamps, setTimestamps] = useState("");
  const subjects = useTopicSchemas(topic);
  const schema = subjects.value?.value;
  const saved = useLoaded(() => savedFormOf(file), file);
  const savedForm = saved.value;
  const [wantsEncoding, setWantsEncoding] = useState<boolean | null>(null);
  // Saved records go back as they were stored, so only decoded ones are encoded.
  const encodes = wantsEncoding ?? (savedForm === "decoded" || (savedForm !== "stored" && schema !== undefined));
  const registryFlags = useRegistryFlags();
  const isCsv = kind === "csv";
  const mayHaveRecords = kind === "json" || kind === "json-records";
  const readsNumbers = isCsv && (parsesNumbers || encodes);
  // Each [name, value] is both a query parameter of the upload and a flag of the equivalent command, which the dialog shows. "" is a flag
  // without a value.
  const options = [
    ...(kind === "json-values" || kind === "json-records" ? [["format", kind] as const] : []),
    ...(mayHaveRecords && timestamps !== "" ? [["timestamps", timestamps] as const] : []),
    ...(isCsv && columns !== "" ? [["columns", columns] as const] : []),
    ...(isCsv && hasHeaderRow ? [["header-row", ""] as const] : []),
    ...(isCsv && keyColumn !== "" ? [["key-column", keyColumn] as const] : []),
    ...(isCsv && delimiter !== "" ? [["delimiter", delimiter] as const] : []),
    ...(isCsv && parsesNumbers && !encodes ? [["numbers", ""] as const] : []),
    ...(readsNumbers && decimal !== "" ? [["decimal", decimal] as const] : []),
    ...(encoding === "" ? [] : [["encoding", encoding] as const]),
    ...(encodes ? [["encode", ""] as const] : []),
  ];
  const choose = (chosen: File | undefined): void => {
    setFile(chosen ?? null);
    if (chosen !== undefined) setKind(kindOf(chosen.name));
  };
  const run = async (): Promise<void> => {
    const query = new URLSearchParams(options.map(([name, value]) => [name, value])).toString();
    const path = `api/topics/${encodeURIComponent(topic)}/records?${query}`;
    const upload = { method: "POST", headers: { "content-type": kinds[kind].type }, body: file };
    // Otherwise the records before the first invalid or expired one would be written.
    if (encodes || mayHaveRecords) await request(`${path}&dry-run`, upload);
    written(await produceResultMessage(topic, await request(path, upload)));
  };
  const flags = [...kinds[kind].flags, ...options.flatMap(([name, value]) => (value === "" ? [`--${name}`] : [`--${name}`, value]))];
  return (
    <Dialog
      title={`Load a file into ${topic}`}
      action="Load file"
      isBlocked={isPending(subjects) || isPending(saved)}
      command={npxCommand("produce", [topic], [...flags, ...(encodes ? registryFlags : []), "-f", file?.name ?? "records.jsonl"])}
      run={run}
      close={close}
    >
      <label>
        File
        <input type="file" required onChange={(event) => choose(event.currentTarget.files?.[0])} />
      </label>
      <label>
        Format
        <select value={kind} onChange={(event) => setKind(event.currentTarget.value as Kind)}>
          {Object.entries(kinds).map(([name, { title }]) => (
            <option key={name} value={name}>
              {title}
            </option>
          ))}
        </select>
      </label>
      {kind === "csv" ? (
        <label>
          Column with the keys; may be empty
          <input value={keyColumn} onInput={(event) => setKeyColumn(event.currentTarget.value.trim())} autocomplete="off" />
        </label>
      ) : null}
      {isCsv ? <Dropdown title="Delimiter" of={delimiters} value={delimiter} choose={setDelimiter} /> : null}
      {isCsv ? (
        <>
          <label>
            Names of the columns, if there is no header row
            <input value={columns} placeholder="id,name" onInput={(event) => setColumns(event.currentTarget.value)} autocomplete="off" />
          </label>
          <label class="check">
            <input type="checkbox" checked={hasHeaderRow} onChange={(event) => setHasHeaderRow(event.currentTarget.checked)} /> The first
            row is a header row, even if it looks like data
          </label>
        </>
      ) : null}
      {isCsv && !encodes ? (
        <label class="check">
          <input type="checkbox" checked={parsesNumbers} onChange={(event) => setParsesNumbers(event.currentTarget.checked)} /> Store
          columns of numbers as numbers
        </label>
      ) : null}
      {readsNumbers ? <Dropdown title="Decimal mark" of={decimalMarks} value={decimal} choose={setDecimal} /> : null}
      {mayHaveRecords ? <Dropdown title="Timestamps" of={timestampChoices} value={timestamps} choose={setTimestamps} /> : null}
      {schema === undefined && savedForm !== "decoded" ? null : (
        <label class="check">
          <input type="checkbox" checked={encodes} onChange={(event) => setWantsEncoding(event.currentTarget.checked)} />
          <span>
            Validate and encode with{" "}
            {savedForm === "decoded" || schema === undefined ? "the schemas that the records name" : <SchemaLink schema={schema} />}
          </span>
        </label>
      )}
      {subjects.error === null ? null : (
        <p class="reason">The topic's schema is unknown, because the registry cannot be read: {subjects.error}</p>
      )}
      <Dropdown title="Encoding" of={encodings} value={encoding} choose={setEncoding} />
    </Dialog>
  );
}
