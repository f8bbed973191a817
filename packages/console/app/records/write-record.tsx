import type { JSX } from "preact";
import { useContext, useState } from "preact/hooks";
import { messageOf } from "../api.ts";
import { Dialog } from "../components.tsx";
import { ShownTopicContext } from "../topics/shown-topic.ts";
import { formatHeaderLines, parseHeaderLines } from "./header-lines.ts";
import { indentedJson } from "./json-text.ts";
import { withLineEndsOf, withLineFeeds } from "./line-ends.ts";
import { contentOf, type OutgoingRecord, produceCommand, produceRecords, validateRecord } from "./outgoing-record.ts";
import type { RecordContent, SchemaLabel } from "./record-store.ts";
import { SchemaLink } from "./schema-label.tsx";
import { sendBack, sendBackCommand, SentBackContext, useAllGroups } from "./send-back.tsx";
import { storedRecords } from "./stored-records.ts";
import { useRegistryFlags, useTopicSchemas } from "./topic-schemas.ts";
import { isPending, useLoaded } from "./use-loaded.ts";

/** A text area with more than this makes typing slow. */
const MAX_EDITED_LENGTH = 200_000;
/** A record is validated when the user has not typed for this long. */
const TYPING_PAUSE_MS = 400;

/** The dialog that produces a record: a new one, or a dead letter, which can be edited before it is sent back.
 * @param draft the topic and the initial content of the record
 * @param written called after the record is produced, with the message to show to the user */
export function WriteRecordDialog({
  draft,
  close,
  written,
}: {
  draft: OutgoingRecord;
  close(): void;
  written(message: string): void;
}): JSX.Element {
  const { source } = draft;
  const isReturned = source !== undefined;
  const isSentBack = useContext(SentBackContext);
  // The dialog says so from the start, or the user has not agreed to a second copy.
  const [again] = useState(isReturned && isSentBack(source) === true);
  const requireShownTopic = useContext(ShownTopicContext);
  const { allGroups, checkbox, offer } = useAllGroups();
  const isEditable = typeof draft.value === "string" && draft.value.length <= MAX_EDITED_LENGTH;
  const [firstValue] = useState(() => (isEditable && draft.valueSchema !== undefined ? indentedJson(draft.value) : draft.value));
  const [key, setKey] = useState(draft.key);
  const [value, setValue] = useState(firstValue);
  const [headers, setHeaders] = useState(() => formatHeaderLines(draft.headers));
  const [isTombstone, setTombstone] = useState(false);
  const [encodes, setEncodes] = useState(!isReturned);
  const [message, setMessage] = useState("");
  const subjects = useTopicSchemas(draft.topic);
  const stored = useLoaded((signal) => asStored(draft, signal), draft);

  // A decoded dead letter keeps its own schema.
  const offered = isEditable && draft.valueSchema === undefined ? subjects.value?.value : undefined;
  const offeredForKey = isReturned ? undefined : subjects.value?.key;
  const chosenKeySchema = encodes ? offeredForKey : undefined;
  const chosenValueSchema = encodes && offered !== undefined ? { ...offered, name: message || null } : undefined;
  // What the user has not changed goes back byte for byte.
  const keptKey = key === draft.key && chosenKeySchema === undefined ? stored.value : undefined;
  const keptValue = value === firstValue && chosenValueSchema === undefined ? stored.value : undefined;
  const keySchema = keptKey !== undefined || key === "" || key === null ? undefined : (draft.keySchema ?? chosenKeySchema);
  const valueSchema = keptValue !== undefined || isTombstone ? undefined : (draft.valueSchema ?? chosenValueSchema);
  const edited: OutgoingRecord = {
    topic: draft.topic,
    key: keptKey !== undefined ? keptKey.key : key === "" ? null : forSchema(key, keySchema),
    value: isTombstone ? null : keptValue !== undefined ? keptValue.value : forSchema(value, valueSchema),
    keySchema,
    valueSchema,
    headers: parseHeaderLines(headers, draft.headers),
  };
  const isChanged = key !== draft.key || value !== firstValue || headers !== formatHeaderLines(draft.headers) || isTombstone || encodes;
  const jsonError = typeof value === "string" && !isTombstone && /^\s*[[{]/.test(value) ? jsonErrorOf(value) : null;
  const isMalformed = jsonError !== null && valueSchema !== undefined;
  const isChecked = (keySchema ?? valueSchema) !== undefined && (isTombstone || value !== "") && !isMalformed && stored.value !== undefined;
  const check = useLoaded(
    async (signal) => {
      if (!isChecked) return false;
      await new Promise((resolve) => setTimeout(resolve, TYPING_PAUSE_MS));
      await validateRecord(edited, signal);
      return true;
    },
    isChecked && JSON.stringify(edited),
  );
  const run = async (): Promise<void> => {
    const topicId = await requireShownTopic();
    if (stored.error !== null) throw new Error(stored.error);
    if (isMalformed) throw new Error("Nothing was written, because the value is not valid JSON");
    if (source === undefined) return written(await produceRecords(draft.topic, topicId, [edited]));
    written(await sendBack(source.topic, [source], { again, allGroups }, isChanged ? edited : undefined).catch(offer));
  };
  const registryFlags = useRegistryFlags();
  // No command sends back an edited dead letter.
  const command = !isReturned
    ? produceCommand(draft.topic, [edited], registryFlags)
    : isChanged
      ? null
      : sendBackCommand(source.topic, [source], { again, allGroups });
  const offeredSchema = offered ?? offeredForKey;
  return (
    <Dialog
      title={`Write to ${draft.topic}`}
      action="Write record"
      {...(command !== null && { command })}
      isBlocked={isPending(stored) || isPending(subjects)}
      run={run}
      close={close}
    >
      {again ? <p class="reason">This dead letter has been sent back before. Its group will get it once more.</p> : null}
      {typeof key === "string" || key === null ? (
        <label>
          Key; may be empty
          {/* An input would drop the line ends. */}
          {typeof draft.key === "string" && /[\r\n]/.test(draft.key) ? (
            <textarea
              rows={2}
              value={withLineFeeds(key ?? "")}
              onInput={(event) => setKey(withLineEndsOf(key ?? "", event.currentTarget.value))}
            />
          ) : (
            <input value={key ?? ""} onInput={(event) => setKey(event.currentTarget.value)} autocomplete="off" />
          )}
        </label>
      ) : (
        <p class="quiet">The key is binary and is sent unchanged</p>
      )}
      {isEditable && typeof value === "string" ? (
        <label>
          Value
          <textarea
            class="json"
            required={!isTombstone && !isReturned}
            disabled={isTombstone}
            rows={8}
            spellcheck={false}
            value={withLineFeeds(value)}
            onInput={(event) => setValue(withLineEndsOf(value, event.currentTarget.value))}
            placeholder='{"id":1,"item":"tea"}'
          />
        </label>
      ) : (
        <p class="quiet">
          The value is {value === null ? "a tombstone" : typeof value === "string" ? "too long to edit here" : "binary"} and is sent
          unchanged
        </p>
      )}
      <p class="verdict" role="status">
        {jsonError !== null ? (
          <span class={isMalformed ? "invalid" : "quiet"}>
            This is not valid JSON{isMalformed ? "" : ", so it is stored as text"}: {jsonError}
          </span>
        ) : check.error !== null ? (
          <span class="invalid">{check.error.replace(/^the request, line 1: the/, "The")}</span>
        ) : check.value === true ? (
          <span class="valid">The record fits the schema.</span>
        ) : null}
      </p>
      {draft.valueSchema === undefined ? null : (
        <p class="quiet">
          If you edit the JSON, it is encoded with <SchemaLink schema={draft.valueSchema} />. Otherwise the stored bytes are sent.
        </p>
      )}
      {offeredSchema === undefined ? null : (
        <label class="check">
          <input type="checkbox" checked={encodes} onChange={(event) => setEncodes(event.currentTarget.checked)} />
          <span>
            Validate and encode with <SchemaLink schema={offeredSchema} />
            {offeredForKey === undefined || offeredForKey === offeredSchema ? null : (
              <>
                {" and "}
                <SchemaLink schema={offeredForKey} />
              </>
            )}
          </span>
        </label>
      )}
      {chosenValueSchema?.type === "PROTOBUF" ? (
        <label>
          Protobuf message, by its full name; empty for the first
          <input value={message} onInput={(event) => setMessage(event.currentTarget.value.trim())} autocomplete="off" />
        </label>
      ) : null}
      {subjects.error === null || isReturned ? null : (
        <p class="reason">The record is written without a schema, because the registry cannot be read: {subjects.error}</p>
      )}
      <label>
        Headers; one on each line, such as source=web
        <textarea rows={2} value={headers} onInput={(event) => setHeaders(event.currentTarget.value)} />
      </label>
      {isEditable ? (
        <label class="check">
          <input type="checkbox" checked={isTombstone} onChange={(event) => setTombstone(event.currentTarget.checked)} /> Tombstone: a
          delete marker for compacted topics, without content
        </label>
      ) : null}
      {checkbox}
    </Dialog>
  );
}

/** The draft with the key and value that its dead letter stores, in place of decoded ones. */
async function asStored(draft: OutgoingRecord, signal: AbortSignal): Promise<OutgoingRecord> {
  const [record] = draft.source === undefined ? [] : await storedRecords([draft.source], signal);
  return record === undefined ? draft : { topic: draft.topic, key: record.key, value: contentOf(record), headers: draft.headers };
}

/** A schema takes JSON. Other text is meant as a string. */
function forSchema(content: RecordContent, schema: SchemaLabel | undefined): RecordContent {
  return schema !== undefined && typeof content === "string" && jsonErrorOf(content) !== null ? JSON.stringify(content) : content;
}

function jsonErrorOf(text: string): string | null {
  try {
    JSON.parse(text);
    return null;
  } catch (error) {
    return messageOf(error);
  }
}
