import type { Session } from "@ottla/host";
import type { ResponseOutput } from "../reading/copy-records.ts";
import type { WorkerFailure } from "./reading-task.ts";

/** Text is sent as soon as it has this size, and otherwise at the end of the event loop's turn. */
const FRAME_BYTES = 64 << 10;

/** Sends the text of a response to the main thread. Small texts travel together, because each frame wakes that thread and costs it a write. */
export class WorkerOutput implements ResponseOutput {
  readonly #text: Pick<Session, "send" | "close">;
  readonly #work: Pick<Session, "send">;
  readonly #acknowledgements: AsyncIterator<Uint8Array>;
  readonly #gathered: Uint8Array[] = [];
  #gatheredBytes = 0;
  #pendingFrames = 0;
  #lastFrame: Promise<void> = Promise.resolve();

  /** @param text the session for the response
   * @param work the session for the reports of CPU time */
  constructor(text: Pick<Session, "send" | "close">, work: Pick<Session, "send" | "frames">) {
    this.#text = text;
    this.#work = work;
    this.#acknowledgements = work.frames[Symbol.asyncIterator]();
  }

  get isFull(): boolean {
    return this.#pendingFrames > 0;
  }

  async write(text: string | Uint8Array): Promise<void> {
    const bytes = typeof text === "string" ? Buffer.from(text) : text;
    // If this frame fails, the next call throws its error.
    if (this.#gathered.push(bytes) === 1) setImmediate(() => void this.#flush().catch(() => {}));
    this.#gatheredBytes += bytes.length;
    await (this.#gatheredBytes >= FRAME_BYTES ? this.#flush() : this.#lastFrame);
  }

  async chargeCpuTime(ms: number): Promise<void> {
    await this.#work.send([Buffer.from(String(ms))]);
    // The main thread responds once the user is no longer throttled.
    await this.#acknowledgements.next();
  }

  /** Ends the response after all text that was written, also if the read has failed. */
  async close(failure?: WorkerFailure): Promise<void> {
    await this.#flush();
    this.#text.close(failure);
  }

  #flush(): Promise<void> {
    if (this.#gathered.length === 0) return this.#lastFrame;
    this.#gatheredBytes = 0;
    this.#pendingFrames++;
    return (this.#lastFrame = this.#text.send(this.#gathered.splice(0)).finally(() => this.#pendingFrames--));
  }
}
