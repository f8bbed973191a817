// A browser reads no response until it has uploaded the whole file. So the console gives each upload an id, by which other requests ask for
// its progress and stop it.
import { ProtocolError } from "@ottla/protocol";
import { UsageError } from "@ottla/records";
import { ImportProgress, type ImportStatus } from "./import-progress.ts";

/** How many imports are remembered after their end. The console copes with one that is forgotten, as it does after a restart. */
const MAX_ENDED = 200;
const ID = /^[\w-]{1,64}$/;

/** One upload. Dispose it once none of its records is in flight. */
export interface RunningImport extends Disposable {
  readonly progress: ImportProgress;
  /** Aborts when the user stops the import. */
  readonly signal: AbortSignal;
}

interface Entry {
  readonly progress: ImportProgress;
  readonly stopped: AbortController;
  readonly ended: Promise<void>;
}

/** The imports of this gateway. Each user sees only their own. */
export class Imports {
  /** The number of requests in progress bounds these. */
  readonly #running = new Map<string, Entry>();
  readonly #ended = new Map<string, ImportStatus | null>();

  /** @param after the id of the request that has checked the file or written its beginning; null for an upload that is safe to repeat
   * @throws UsageError */
  begin(owner: string, id: string, after: string | null): RunningImport {
    const key = keyOf(owner, id);
    // A browser may repeat a request by itself when its connection breaks.
    if (this.#running.has(key) || this.#ended.has(key)) throw new UsageError("The upload was interrupted");
    // Behind a load balancer, the repetition may reach a node that has not seen the first attempt.
    if (after !== null && (this.#ended.get(keyOf(owner, after)) ?? null) === null)
      throw new UsageError("The upload has reached another node than the check of the file, or the node has restarted");
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const [progress, stopped] = [new ImportProgress(), new AbortController()];
    this.#running.set(key, { progress, stopped, ended });
    const end = (): void => {
      this.#running.delete(key);
      this.#remember(key, progress.status);
      resolve();
    };
    return { progress, signal: stopped.signal, [Symbol.dispose]: end };
  }

  /** @returns null for an import that this gateway does not know */
  statusOf(owner: string, id: string): ImportStatus | null {
    const key = keyOf(owner, id);
    return this.#running.get(key)?.progress.status ?? this.#ended.get(key) ?? null;
  }

  /** Resolves with the final status, once no record of the import is in flight. */
  async stop(owner: string, id: string): Promise<ImportStatus | null> {
    const key = keyOf(owner, id);
    const running = this.#running.get(key);
    running?.stopped.abort(new ProtocolError("INVALID_REQUEST", "The import was stopped"));
    // The upload may still be on its way, and must not begin when it arrives.
    if (running === undefined && !this.#ended.has(key)) this.#remember(key, null);
    await running?.ended;
    return this.statusOf(owner, id);
  }

  #remember(key: string, status: ImportStatus | null): void {
    this.#ended.set(key, status);
    const [oldest] = this.#ended.keys();
    if (this.#ended.size > MAX_ENDED && oldest !== undefined) this.#ended.delete(oldest);
  }
}

/** @throws UsageError */
function keyOf(owner: string, id: string): string {
  if (!ID.test(id)) throw new UsageError("The id of an import must have 1 to 64 letters, digits, - and _");
  return `${id} ${owner}`;
}
