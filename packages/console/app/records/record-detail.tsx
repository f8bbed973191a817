import { Fragment, type JSX } from "preact";
import { useContext, useState } from "preact/hooks";
import { CommandLine, ConnectionContext, CopyButton } from "../components.tsx";
import { plural, timeText } from "../format.ts";
import { linkTo } from "../route.ts";
import { npxCommand } from "../shell.ts";
import { withConnectionFlags } from "../snippets.ts";
import { useTarget } from "../target.ts";
import { type ShownTypes, typedText, typeTitles } from "./binary-fields.ts";
import { payloadOf } from "./envelope.ts";
import { bytesOf, displayText, hexDump } from "./hex.ts";
import { LongText } from "./long-text.tsx";
import { type DeadLetter, type OutgoingRecord, parseDeadLetter } from "./outgoing-record.ts";
import { DELIVER_AT_HEADER } from "./record-fields.ts";
import type { DisplayRecord } from "./record-store.ts";
import { RecordValue } from "./record-value.tsx";
import { SchemaLink } from "./schema-label.tsx";
import { SentBackContext } from "./send-back.tsx";
import { placeOf } from "./stored-records.ts";

const FIRST_HEADERS = 20;
const MORE_HEADERS = 200;

/** One record in full. `sendBack` is called when the user wants to return a dead letter to its original topic. */
export function RecordDetail({
  record,
  types,
  sendBack,
}: {
  record: DisplayRecord;
  types: ShownTypes;
  sendBack(draft: OutgoingRecord): void;
}): JSX.Element {
  const deadLetter = parseDeadLetter(record);
  const { topic, partition, offset, timestamp, key, keySchema, valueSchema, keyError, valueError } = record;
  const keyPayload = payloadOf(key);
  // For a dead letter, shows the headers of the original record.
  const headers = deadLetter?.draft?.headers ?? record.headers ?? [];
  const [headerCount, setHeaderCount] = useState(FIRST_HEADERS);
  const command = npxCommand("consume", [topic], ["--partition", String(partition), "--from", String(offset), "--count", "1", "--json"]);
  const connection = useContext(ConnectionContext);
  const { isNode } = useTarget();
  return (
    <div class="detail">
      {deadLetter === null ? null : <DeadLetterReason deadLetter={deadLetter} record={record} sendBack={sendBack} />}
      <dl>
        <dt>Position</dt>
        <dd>
          partition {partition}, offset {offset}
        </dd>
        <dt>Time</dt>
        <dd>{timestamp < 0 ? "none" : timeText(timestamp, { exact: true })}</dd>
        {keyPayload === null ? null : (
          <>
            <dt>Key payload</dt>
            <dd>
              <LongText text={keyPayload} />
            </dd>
          </>
        )}
        <dt>Key</dt>
        <dd>
          <LongText text={typedText(record, "key", types.key) === null ? displayText(key) : hexDump(bytesOf(key))} />
        </dd>
        {(["key", "value"] as const).map((part) => {
          const type = types[part];
          const text = typedText(record, part, type);
          return type === null || text === null ? null : (
            <Fragment key={part}>
              <dt>
                {part === "key" ? "Key" : "Value"} as {typeTitles[type]}
              </dt>
              <dd>{text}</dd>
            </Fragment>
          );
        })}
        <SchemaFact part="Key" schema={keySchema} error={keyError} />
        <SchemaFact part="Value" schema={valueSchema} error={valueError} />
        {headers.slice(0, headerCount).map(([name, content], at) => (
          <Fragment key={at}>
            <dt>
              <LongText text={name} first={100} />
            </dt>
            <dd>
              {name === DELIVER_AT_HEADER && typeof content === "string" && /^\d{1,16}$/.test(content) ? (
                <>
                  {timeText(Number(content), { exact: true })} <span class="quiet">({content})</span>
                </>
              ) : (
                <LongText text={displayText(content)} />
              )}
            </dd>
          </Fragment>
        ))}
      </dl>
      {headers.length > headerCount ? (
        <button type="button" class="small" onClick={() => setHeaderCount(headerCount + MORE_HEADERS)}>
          Show more ({plural(headers.length - headerCount, "header")} left)
        </button>
      ) : null}
      <RecordValue key={types.value} record={record} isBinary={typedText(record, "value", types.value) !== null}>
        <>
          <CopyButton text={record.line} label="Copy record as JSON" />
          <CopyButton text={withConnectionFlags(command, connection)} label="Copy command" />
          <CopyButton
            text={new URL(linkTo(["topics", topic, "records"], { record: placeOf(record) }), location.href).href}
            label={isNode ? "Copy link" : "Copy link with token"}
          />
        </>
      </RecordValue>
    </div>
  );
}

function SchemaFact({
  part,
  schema,
  error,
}: {
  part: string;
  schema: DisplayRecord["keySchema"];
  error: string | undefined;
}): JSX.Element | null {
  if (schema === undefined && error === undefined) return null;
  return (
    <>
      <dt>{part} schema</dt>
      <dd>
        {schema === undefined ? (
          <span class="reason">
            Not decoded: <LongText text={error ?? ""} />
          </span>
        ) : (
          <SchemaLink schema={schema} />
        )}
      </dd>
    </>
  );
}

/** Shows why a record became a dead letter, and offers to send it back to its topic. */
function DeadLetterReason({
  deadLetter: { draft, origin },
  record,
  sendBack,
}: {
  deadLetter: DeadLetter;
  record: DisplayRecord;
  sendBack(draft: OutgoingRecord): void;
}): JSX.Element {
  const { topic, partition, offset, group, attempts, error } = origin;
  const isSent = useContext(SentBackContext)(record) && draft !== null;
  const tried = attempts === undefined ? "" : ` after ${plural(Number(attempts), "attempt")}`;
  return (
    <div class="health bad">
      <p>
        <b>
          <LongText text={error ?? "The error was too long to keep"} first={1000} />
        </b>
        <br />
        {group ?? "A program"} failed to process this record of {topic} (partition {partition}, offset {offset}){tried}.
        {isSent ? " It has been sent back." : ""}
      </p>
      {draft === null ? (
        <CommandLine text={npxCommand("topic send-back", [record.topic])} />
      ) : (
        <button type="button" class="changes" onClick={() => sendBack(draft)}>
          Send back {isSent ? "again " : ""}to {topic}…
        </button>
      )}
    </div>
  );
}
