import { Writable } from "node:stream";
import { escapeControlCharacters } from "@ottla/protocol";

/** The output of a command. Tests pass an implementation that collects the output. */
export interface Terminal {
  /** Whether standard error is a terminal. */
  readonly interactive: boolean;
  /** Whether standard output is a terminal, so that a person reads it. */
  readonly showsOutput?: boolean;
  /** Writes to standard output. Under backpressure it resolves only once the stream has drained.
   * @param text a string is a report, whose control characters are escaped. Bytes are records: a file or pipe gets them unchanged
   * @throws OutputClosedError when the reader has closed it */
  write(text: string | Uint8Array): Promise<void>;
  /** Writes a message for people to standard error, with control characters escaped. */
  error(text: string): void;
  /** Erases the text that `error` has written last, and at least the current line. Undefined if standard error is not a terminal. */
  readonly erase?: (text: string) => void;
  /** The number of characters after which a line of standard error wraps. */
  readonly width?: () => number;
  /** Prompts the user. Undefined if standard input or standard error is not a terminal. */
  readonly ask?: (question: string, signal: AbortSignal) => Promise<string>;
  /** Like `ask`, but what the person types is not shown. */
  readonly askSecret?: (question: string, signal: AbortSignal) => Promise<string>;
}

/** The reader of standard output has closed it, such as `| head`. The command then ends without an error. */
export class OutputClosedError extends Error {
  constructor(cause: unknown) {
    super("Standard output was closed", { cause });
    this.name = "OutputClosedError";
  }
}

type OutputStream = Writable & { readonly isTTY?: boolean; readonly columns?: number };

/** The terminal on this process's standard streams. */
export function processTerminal({ stdout, stderr }: { stdout: OutputStream; stderr: OutputStream } = process): Terminal {
  let closed: OutputClosedError | undefined;
  let waiting: (() => void)[] = [];
  const wake = (): void => {
    const woken = waiting;
    waiting = [];
    for (const go of woken) go();
  };
  stdout.on("drain", wake);
  stdout.on("close", wake);
  stdout.on("error", (error) => {
    closed = new OutputClosedError(error);
    wake();
  });
  // A terminal of unknown size reports 0.
  const width = (): number => stderr.columns || Infinity;
  const erase = (text: string): void => {
    const lines = printable(text).split("\n");
    const rowsAbove = lines.reduce((rows, line) => rows + Math.max(1, Math.ceil(line.length / width())), -1);
    // The escape sequences move the cursor up, and erase from there to the end of the screen.
    stderr.write(`\r${rowsAbove > 0 ? `\u001b[${rowsAbove}A` : ""}\u001b[0J`);
  };
  return {
    interactive: stderr.isTTY === true,
    showsOutput: stdout.isTTY === true,
    async write(text) {
      if (closed) throw closed;
      const isRaw = typeof text !== "string" && stdout.isTTY !== true;
      if (!stdout.write(isRaw ? text : printable(Buffer.from(text).toString())))
        await new Promise<void>((resolve) => waiting.push(resolve));
      if (closed) throw closed;
    },
    error(text) {
      stderr.write(printable(text));
    },
    ...(stderr.isTTY === true ? { erase, width } : {}),
    ...(stderr.isTTY === true && process.stdin.isTTY ? { ask, askSecret } : {}),
  };
}

/**
 * Escapes all control characters except line ends and tabs. With them, a name or a record could rewrite the screen or set the clipboard.
 */
export function printable(text: string): string {
  // The separators are at the odd indexes.
  return text
    .split(/(\r?\n|\t)/)
    .map((part, at) => (at % 2 === 0 ? escapeControlCharacters(part) : part))
    .join("");
}

async function ask(question: string, signal: AbortSignal): Promise<string> {
  const { createInterface } = await import("node:readline/promises");
  // Without `terminal: false` Ctrl-C would not reach the process as a signal.
  const lines = createInterface({ input: process.stdin, output: process.stderr, terminal: false });
  try {
    // At the end of the input there is no answer.
    const ended = new Promise<string>((resolve) => lines.once("close", () => resolve("")));
    return await Promise.race([lines.question(printable(question), { signal }), ended]);
  } finally {
    lines.close();
  }
}

async function askSecret(question: string, signal: AbortSignal): Promise<string> {
  const { createInterface } = await import("node:readline/promises");
  process.stderr.write(printable(question));
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: process.stdin, output: nowhere, terminal: true, historySize: 0 });
  // In raw mode, which hides the input, Ctrl-C arrives as a character and not as a signal.
  lines.once("SIGINT", () => process.kill(process.pid, "SIGINT"));
  try {
    const ended = new Promise<string>((resolve) => lines.once("close", () => resolve("")));
    return await Promise.race([lines.question("", { signal }), ended]);
  } finally {
    lines.close();
    process.stderr.write("\n");
  }
}

/** Whether the user has confirmed a prompt that ends with [y/N]. */
export function isYes(typed: string): boolean {
  return /^(y|yes)$/i.test(typed.trim());
}
