import { Writable } from "node:stream";

/** The output of a command. Tests pass an implementation that collects the output. */
export interface Terminal {
  /** Whether standard error is a terminal. */
  readonly interactive: boolean;
  /** Writes to standard output. Under backpressure it resolves only once the stream has drained.
   * @throws OutputClosedError when the reader has closed it */
  write(text: string | Uint8Array): Promise<void>;
  /** Writes a message for people to standard error. */
  error(text: string): void;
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

/** The terminal on this process's standard streams. */
export function processTerminal(): Terminal {
  let closed: OutputClosedError | undefined;
  let waiting: (() => void)[] = [];
  const wake = (): void => {
    const woken = waiting;
    waiting = [];
    for (const go of woken) go();
  };
  process.stdout.on("drain", wake);
  process.stdout.on("close", wake);
  process.stdout.on("error", (error) => {
    closed = new OutputClosedError(error);
    wake();
  });
  return {
    interactive: process.stderr.isTTY,
    async write(text) {
      if (closed) throw closed;
      if (!process.stdout.write(text)) await new Promise<void>((resolve) => waiting.push(resolve));
      if (closed) throw closed;
    },
    error(text) {
      process.stderr.write(text);
    },
    ...(process.stdin.isTTY && process.stderr.isTTY ? { ask, askSecret } : {}),
  };
}

async function ask(question: string, signal: AbortSignal): Promise<string> {
  const { createInterface } = await import("node:readline/promises");
  // Without `terminal: false` Ctrl-C would not reach the process as a signal.
  const lines = createInterface({ input: process.stdin, output: process.stderr, terminal: false });
  try {
    // At the end of the input there is no answer.
    const ended = new Promise<string>((resolve) => lines.once("close", () => resolve("")));
    return await Promise.race([lines.question(question, { signal }), ended]);
  } finally {
    lines.close();
  }
}

async function askSecret(question: string, signal: AbortSignal): Promise<string> {
  const { createInterface } = await import("node:readline/promises");
  process.stderr.write(question);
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
