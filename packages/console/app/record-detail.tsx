import type { JSX } from "preact";
import { useContext, useState } from "preact/hooks";
import { type DeadLetter, type Draft, deadLetterOf } from "./draft.ts";
import { bytesOfBase64, hexOf, textOf } from "./hex.ts";
import { JsonTree } from "./json-tree.tsx";
import { plural, shellWord } from "./format.ts";
import { CommandLine, ConnectionContext, Copy } from "./parts.tsx";
import type { Shown } from "./record-store.ts";
import { reaching } from "./snippets.ts";

const titles = { tree: "Tree", text: "Text", hex: "Hex" } as const;

/** One record in full: its value as a tree, as text and as bytes. */
export function RecordDetail({ record, sendBack }: { record: Shown; sendBack(draft: Draft): void }): JSX.Element {
  const deadLetter = deadLetterOf(record);
  const { topic, partition, offset, timestamp, key, value, valueKind, headers = [] } = record;
  const kinds: readonly (keyof typeof titles)[] = [
    ...(valueKind === "json" ? ["tree" as const] : []),
    ...(valueKind === "bytes" || valueKind === "none" ? [] : ["text" as const]),
    ...(valueKind === "none" ? [] : ["hex" as const]),
  ];
  const [chosen, setChosen] = useState(kinds[0]);
  const connection = useContext(ConnectionContext);
  return (
    <div class="detail">
      {deadLetter === null ? null : <DeadLetterReason deadLetter={deadLetter} deadLetterTopic={topic} sendBack={sendBack} />}
      <dl>
        <dt>Position</dt>
        <dd>
          partition {partition}, offset {offset}
        </dd>
        <dt>Time</dt>
        <dd>{timestamp < 0 ? "none" : new Date(timestamp).toISOString()}</dd>
        <dt>Key</dt>
        <dd>{textOf(key)}</dd>
        {(deadLetter?.draft?.headers ?? headers).map(([name, content], at) => (
          <>
            <dt key={`${name} ${at}`}>{name}</dt>
            <dd>{textOf(content)}</dd>
          </>
        ))}
      </dl>
      <div class="toolbar">
        <div class="buttons left" role="group" aria-label="Show the value as">
          {kinds.map((kind) => (
            <button key={kind} type="button" class="small" aria-pressed={kind === chosen} onClick={() => setChosen(kind)}>
              {titles[kind]}
            </button>
          ))}
        </div>
        <Copy text={value ?? ""} label="Copy value" />
        <Copy text={record.line} label="Copy record as JSON" />
        <Copy
          text={reaching(`npx ottla consume ${shellWord(topic)} --partition ${partition} --from ${offset} --count 1 --json`, connection)}
          label="Copy command"
        />
      </div>
      {valueKind === "none" ? <p class="quiet">A tombstone: on a compacted topic it deletes the key</p> : null}
      {chosen === "tree" ? <JsonTree text={value ?? ""} /> : null}
      {chosen === "text" ? <pre>{value}</pre> : null}
      {chosen === "hex" ? <pre>{hexOf(bytesOf(record))}</pre> : null}
    </div>
  );
}

/** Shows why a record became a dead letter, and offers to send it back to its topic. */
function DeadLetterReason({
  deadLetter: { draft, origin },
  deadLetterTopic,
  sendBack,
}: {
  deadLetter: DeadLetter;
  deadLetterTopic: string;
  sendBack(draft: Draft): void;
}): JSX.Element {
  const { topic, partition, offset, group, attempts, error } = origin;
  const tried = attempts === undefined ? "" : ` after ${plural(Number(attempts), "attempt")}`;
  return (
    <div class="health bad">
      <p>
        <b>{error ?? "The error was too long to keep"}</b>
        <br />
        {group ?? "A program"} failed to process this record of {topic} (partition {partition}, offset {offset}){tried}.
      </p>
      {draft === null ? (
        <CommandLine text={`npx ottla topic send-back ${shellWord(deadLetterTopic)}`} />
      ) : (
        <button type="button" class="changes" onClick={() => sendBack(draft)}>
          Send back to {topic}…
        </button>
      )}
    </div>
  );
}

function bytesOf({ value, valueKind }: Shown): Uint8Array {
  if (valueKind === "bytes") return bytesOfBase64(value ?? "");
  return new TextEncoder().encode(value ?? "");
}
