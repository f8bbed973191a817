import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { count, plural } from "../format.ts";
import { showLateOutcome } from "../late-outcome.tsx";
import { storedText } from "./import-position.ts";
import { type CheckedFile, type Interruption, writeFile } from "./import-upload.ts";

interface ImportDialogProps {
  readonly title: string;
  readonly checked: CheckedFile;
  /** Called with a message that says what is stored. */
  ended(message: string): void;
}

/** Writes a file that was checked, and shows the progress. After an interruption it says what is stored, and offers to continue. */
export function ImportDialog({ title, checked, ended }: ImportDialogProps): JSX.Element {
  const { topic, total, hints } = checked;
  const element = useRef<HTMLDialogElement>(null);
  const running = useRef<{ cancel: AbortController; outcome: Promise<Interruption | null> } | null>(null);
  const [stored, setStored] = useState(0);
  const [isCancelled, setCancelled] = useState(false);
  const [interruption, setInterruption] = useState<Interruption | null>(null);
  const summaryOf = ({ reason, position, lost }: Interruption): string =>
    lost === "topic" ? reason : `${reason} ${storedText(position, total)}`;

  const write = async (): Promise<void> => {
    setInterruption(null);
    setCancelled(false);
    const cancel = new AbortController();
    const started = { cancel, outcome: writeFile(checked, interruption, cancel.signal, setStored) };
    running.current = started;
    const outcome = await started.outcome;
    if (running.current !== started) return;
    running.current = null;
    if (outcome === null || outcome.position.stored === total) return ended([`Written to ${topic}: ${count(total)}.`, ...hints].join(" "));
    setStored(outcome.position.stored);
    setInterruption(outcome);
  };
  const cancelOrClose = (): void => {
    if (interruption !== null) return ended(summaryOf(interruption));
    running.current?.cancel.abort();
    setCancelled(true);
  };
  useLayoutEffect(() => {
    element.current?.showModal();
    void write();
    // The browser must ask before the user leaves, because only this page knows where the import continues.
    const confirmLeaving = (event: Event): void => event.preventDefault();
    addEventListener("beforeunload", confirmLeaving);
    return () => {
      removeEventListener("beforeunload", confirmLeaving);
      // The browser's Back button removes the dialog while the import runs.
      const left = running.current;
      running.current = null;
      if (left === null) return;
      left.cancel.abort();
      showLateOutcome(
        title,
        left.outcome.then((outcome) => (outcome === null ? undefined : Promise.reject(new Error(summaryOf(outcome))))),
      );
    };
  }, []);
  // Escape closes the element, but the user has yet to see what is stored.
  const onClose = (): void => {
    if (interruption === null) element.current?.showModal();
    cancelOrClose();
  };
  const canContinue = interruption !== null && interruption.lost === null;
  return (
    <dialog ref={element} onClose={onClose} aria-label={title}>
      <h2>{title}</h2>
      {interruption === null ? (
        <p role="status">
          <progress value={stored} max={total} />
          {isCancelled ? "Stopping…" : `${count(stored)} of ${plural(total, "record")} stored…`}
        </p>
      ) : (
        <p class="problem" role="alert">
          {summaryOf(interruption)}
        </p>
      )}
      {canContinue ? (
        <p>
          {interruption.position.isExact
            ? "Continue loads the rest of the file."
            : "Continue compares the file with the topic, and loads only the records that are missing."}
        </p>
      ) : null}
      <div class="buttons">
        <button type="button" disabled={isCancelled && interruption === null} onClick={cancelOrClose}>
          {interruption === null ? "Cancel" : "Close"}
        </button>
        {canContinue ? (
          <button type="button" class="main" onClick={() => void write()}>
            Continue
          </button>
        ) : null}
      </div>
    </dialog>
  );
}
