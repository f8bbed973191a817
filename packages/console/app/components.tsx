// The components that the pages of the console share.
import { type ComponentChildren, createContext, type JSX } from "preact";
import { useContext, useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { showLateOutcome } from "./late-outcome.tsx";
import { failureText } from "./outcome.ts";
import { inPlainWords } from "./plain-words.ts";
import { DEFAULT_CONNECTION, withConnectionFlags } from "./snippets.ts";

/** The address and login that are added to the `ottla` commands that the pages show. */
export const ConnectionContext = createContext(DEFAULT_CONNECTION);

/** An error message, shown in place of a result. */
export function ErrorMessage({ text }: { text: string | null }): JSX.Element | null {
  return text === null ? null : (
    <p class="problem" role="alert">
      {inPlainWords(text)}
    </p>
  );
}

export function Loading({ when }: { when: boolean }): JSX.Element | null {
  return when ? (
    <p class="quiet" role="status">
      Loading…
    </p>
  ) : null;
}

/** A labelled drop-down list. */
export function Dropdown({
  title,
  of,
  value,
  choose,
}: {
  title: string;
  of: readonly (readonly [value: string, title: string])[];
  value: string;
  choose(value: string): void;
}): JSX.Element {
  return (
    <label>
      {title}
      <select value={value} onChange={(event) => choose(event.currentTarget.value)}>
        {of.map(([each, name]) => (
          <option key={each} value={each}>
            {name}
          </option>
        ))}
      </select>
    </label>
  );
}

/** The field that narrows a list down. */
export function Filter({ title, text, change }: { title: string; text: string; change(text: string): void }): JSX.Element {
  return <input type="search" placeholder={title} aria-label={title} value={text} onInput={(event) => change(event.currentTarget.value)} />;
}

/** Shows the shell command that is equivalent to a dialog or a view, with a button to copy it. */
export function CommandLine({ text }: { text: string }): JSX.Element {
  const command = withConnectionFlags(text, useContext(ConnectionContext));
  return (
    <div class="command">
      <code>{command}</code>
      <CopyButton text={command} label="Copy" />
    </div>
  );
}

export function CopyButton({ text, label }: { text: string; label: string }): JSX.Element {
  const [done, setDone] = useState(false);
  const copy = async (): Promise<void> => {
    await navigator.clipboard.writeText(text);
    setDone(true);
    setTimeout(() => setDone(false), 1500);
  };
  // Browsers offer the clipboard only in secure contexts: over HTTPS, or from localhost.
  return (
    <button type="button" class="small" disabled={!("clipboard" in navigator)} onClick={() => void copy()}>
      {done ? "Copied" : label}
    </button>
  );
}

interface DialogProps {
  readonly title: string;
  /** What the button does, such as "Create topic". */
  readonly action: string;
  readonly command?: string;
  /** A name that has to be typed before something is deleted. */
  readonly confirm?: string;
  /** Whether the action is not possible. The children say why. */
  readonly isBlocked?: boolean;
  readonly children?: ComponentChildren;
  run(): Promise<void>;
  close(): void;
}

/**
 * A modal form for an action, with the equivalent shell command. If the action fails, the dialog stays open and shows the error. If the
 * dialog goes away while the action is under way, a notice takes over.
 */
export function Dialog({ title, action, command, confirm, isBlocked = false, children, run, close }: DialogProps): JSX.Element {
  const element = useRef<HTMLDialogElement>(null);
  const [typed, setTyped] = useState("");
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<string | null>(null);
  useEffect(() => element.current?.showModal(), []);
  const underWay = useRef<{ title: string; action: Promise<void> } | null>(null);
  // Cancel, Escape and the browser's Back button all end here.
  useLayoutEffect(
    () => () => {
      if (underWay.current !== null) showLateOutcome(underWay.current.title, underWay.current.action);
      underWay.current = null;
    },
    [],
  );
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    setBusy(true);
    setError(null);
    const started = { title, action: run() };
    underWay.current = started;
    const failure = await started.action.then(() => null, failureText);
    // The dialog is gone, and `close` would close one that was opened since.
    if (underWay.current !== started) return;
    underWay.current = null;
    if (failure === null) return close();
    setError(failure);
    setBusy(false);
  };
  return (
    <dialog ref={element} onClose={close} aria-label={title}>
      <form onSubmit={(event) => void submit(event)}>
        <h2>{title}</h2>
        {children}
        {confirm === undefined ? null : (
          <label>
            Type <b>{confirm}</b> to confirm
            <input value={typed} onInput={(event) => setTyped(event.currentTarget.value)} autocomplete="off" autofocus />
          </label>
        )}
        {command === undefined ? null : <CommandLine text={command} />}
        <ErrorMessage text={error} />
        <div class="buttons">
          <button type="button" onClick={() => element.current?.close()}>
            Cancel
          </button>
          <button
            type="submit"
            class={confirm === undefined ? "main" : "danger"}
            disabled={isBusy || isBlocked || (confirm !== undefined && typed !== confirm)}
          >
            {action}
          </button>
        </div>
      </form>
    </dialog>
  );
}
