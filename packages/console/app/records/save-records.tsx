import { CONSOLE_CLIENT_ID } from "@ottla/protocol";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { messageOf, request } from "../api.ts";
import { ErrorMessage } from "../components.tsx";
import { useTarget } from "../target.ts";
import type { Search } from "./record-query.ts";
import type { DisplayRecord } from "./record-store.ts";
import { rangeOnText } from "./search-range.ts";
import { requestOf } from "./search-request.ts";
import { isDecoded } from "./stored-records.ts";

interface SaveRecordsProps {
  readonly topic: string;
  readonly search: Search;
  /** The records on the page. */
  readonly records: readonly DisplayRecord[];
}

/**
 * The buttons that download all matches of a search as a file, which `ottla produce --format json` can read. The browser streams it to
 * disk, and marks the download as failed if the response breaks off.
 */
export function SaveRecords({ topic, search, records }: SaveRecordsProps): JSX.Element {
  const { hasRegistry } = useTarget();
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<string | null>(null);
  const [notice, setNotice] = useState<string | null>(null);
  const save = async (form: "stored" | "decoded"): Promise<void> => {
    setBusy(true);
    setError(null);
    setNotice(null);
    const { path, from, selection } = requestOf(topic, search);
    const start = from || "beginning";
    // With `decode=try`, a failure of the registry would leave matches out of the file.
    if (form === "decoded" || (hasRegistry && search.find !== "")) selection.set("decode", "true");
    if (form === "stored") selection.set("as-stored", "true");
    try {
      // A download shows neither the node's reason for a refusal nor its headers, so a request for no records comes first.
      const { headers, body } = await request(`${path}?from=end&${selection.toString()}`, {});
      await body?.cancel();
      const name = form === "stored" ? `${topic}.jsonl` : `${topic}-decoded.jsonl`;
      download(name, `${path}?from=${encodeURIComponent(start)}&${selection.toString()}&${CONSOLE_CLIENT_ID}`);
      const what = `${search.find === "" ? "every record" : "every match"} in ${rangeOnText(search.partition, start)}`;
      setNotice(
        `Saving ${what} as ${name}. The browser's downloads show when it is complete. ${headers.get("ottla-open-transaction") ?? ""}`,
      );
    } catch (cause) {
      setError(messageOf(cause));
    }
    setBusy(false);
  };
  return (
    <>
      <button type="button" disabled={isBusy || records.length === 0} onClick={() => void save("stored")}>
        Save all
      </button>
      {records.some(isDecoded) ? (
        <button type="button" disabled={isBusy} onClick={() => void save("decoded")}>
          Save decoded
        </button>
      ) : null}
      <ErrorMessage text={error} />
      {notice === null ? null : (
        <p class="quiet save-notice" aria-live="polite">
          {notice}
        </p>
      )}
    </>
  );
}

function download(name: string, address: string): void {
  const link = document.createElement("a");
  link.href = address;
  link.download = name;
  link.click();
}
