import type { Clock, Frame, Logger } from "@ottla/host";
import { crc32c } from "@ottla/protocol";

/** The most lines that are kept for the analysis of a failing run. Later lines are dropped. */
const MAX_LINES = 200_000;
const FNV_PRIME = 0x01000193;

/**
 * What a trace keeps. `hash`: the hash only. `lines`: the hash and readable lines. `nothing`: neither, for runs whose hash is not compared.
 */
export type Kept = "nothing" | "hash" | "lines";

/**
 * Records what happened in a run: as a hash of all frames and notes, which must be equal for two runs of the same seed, and as readable
 * lines.
 */
export class Trace {
  /** Gives the times. A restored cluster continues the trace on its own clock. */
  clock: Clock;
  readonly #lines: string[] = [];
  readonly #hashing: boolean;
  readonly #keepsLines: boolean;
  /** The two 32-bit halves of the hash. `#low` starts at the offset basis of FNV. */
  #low = 0x811c9dc5;
  #high = 0x9dc5811c;
  frames = 0;

  constructor(clock: Clock, kept: Kept) {
    this.clock = clock;
    this.#hashing = kept !== "nothing";
    this.#keepsLines = kept === "lines";
  }

  /** 16 hexadecimal digits. */
  get hash(): string {
    return (this.#high >>> 0).toString(16).padStart(8, "0") + (this.#low >>> 0).toString(16).padStart(8, "0");
  }

  get lines(): readonly string[] {
    return this.#lines;
  }

  /** Records a frame that one simulated machine sends to another. */
  recordFrame(from: string, to: string, service: string, frame: Frame): void {
    this.frames += 1;
    if (!this.#hashing) return;
    this.#hashText(from);
    this.#hashText(to);
    this.#hashText(service);
    this.#hashNumber(Math.round(this.clock.monotonicMs() * 1000));
    for (const part of frame) {
      this.#mix(part.byteLength);
      this.#mix(crc32c(part));
    }
  }

  /** Records an event of the scenario, such as a fault. Its text is part of the hash. */
  note(text: string): void {
    this.#hashNumber(Math.round(this.clock.monotonicMs() * 1000));
    this.#hashText(text);
    this.#addLine("scenario", text);
  }

  /** A logger that writes into the lines of the trace. What it logs is not part of the hash. */
  logger(who: string, fields: Record<string, unknown> = {}): Logger {
    const logAt =
      (level: string) =>
      (more: object, message: string): void => {
        if (this.#keepsLines) this.#addLine(who, `${level} ${message} ${formatFields({ ...fields, ...more })}`);
      };
    return {
      debug: logAt("debug"),
      info: logAt("info"),
      warn: logAt("warn"),
      error: logAt("error"),
      child: (more) => this.logger(who, { ...fields, ...more }),
    };
  }

  #addLine(who: string, text: string): void {
    if (!this.#keepsLines || this.#lines.length >= MAX_LINES) return;
    this.#lines.push(`${(this.clock.monotonicMs() / 1000).toFixed(4).padStart(9)} ${who.padEnd(8)} ${text}`);
  }

  #hashText(text: string): void {
    for (let at = 0; at < text.length; at += 1) this.#mix(text.charCodeAt(at));
  }

  #hashNumber(value: number): void {
    this.#mix(value & 0xffff);
    this.#mix((value >>> 16) & 0xffff);
    this.#mix(Math.floor(value / 2 ** 32));
  }

  /** Adds a value to the hash. The low half is FNV-1a; the high half mixes in the low one, with a multiplier from MurmurHash3. */
  #mix(value: number): void {
    this.#low = Math.imul(this.#low ^ value, FNV_PRIME);
    this.#high = Math.imul((this.#high ^ (this.#low >>> 13)) | 0, 0x85ebca6b) ^ value;
  }
}

function formatFields(fields: Record<string, unknown>): string {
  return Object.entries(fields)
    .map(([name, value]) => `${name}=${formatValue(value)}`)
    .join(" ");
}

function formatValue(value: unknown): string {
  if (value instanceof Error) return withCauses(value);
  return typeof value === "string" ? value : JSON.stringify(value);
}

/** Formats an error and its causes in one line. */
export function withCauses(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message} <- ${withCauses(error.cause)}`;
}
