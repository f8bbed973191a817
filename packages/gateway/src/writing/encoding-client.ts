import { setImmediate as nextTurn } from "node:timers/promises";
import type { MessagePort } from "node:worker_threads";
import { type Clock, delay, onAbort } from "@ottla/host";
import { type InputRecord, sizeOf } from "@ottla/records";
import type { ConnectedClient } from "../callers.ts";
import { askRegistry } from "../registry/registry-relay.ts";
import { Mailbox } from "../thread/mailbox.ts";
import { errorOf } from "../thread/reading-task.ts";
import { type Batch, BATCH_BYTES, type Encoded, type EncodingTask, type FromEncoder, type ToEncoder } from "./encoding-messages.ts";

const BATCH_RECORDS = 500;
const CALLER_GONE = new Error("The requests of this user have ended");

/** The user whose records are encoded. Users with the same `key` have the same permissions. */
export type EncodingUser = Pick<ConnectedClient, "key" | "registry" | "countWork">;

/** A caller that has open requests. */
interface OpenCaller {
  readonly user: EncodingUser;
  /** Aborts when its last request ends. One request must not abort a call of the registry that others wait for. */
  readonly gone: AbortController;
  requests: number;
}

/** The main thread's side of encoding, for one worker. */
export class EncodingClient {
  readonly #mailbox: Mailbox<ToEncoder, FromEncoder>;
  readonly #clock: Clock;
  readonly #callers = new Map<string, OpenCaller>();
  /** The requests that the worker holds, by their ids, each with its latest answer. */
  readonly #waiting = new Map<number, PromiseWithResolvers<Encoded>>();
  #closedBy: Error | null = null;
  #lastId = 0;

  constructor(port: MessagePort, clock: Clock) {
    this.#clock = clock;
    this.#mailbox = new Mailbox(port, (message) => {
      if (message.kind === "encoded") this.#waiting.get(message.id)?.resolve(message);
      else void this.#askRegistry(message);
    });
    port.once("close", () => {
      this.#closedBy = new Error("The thread that encodes records has ended");
      for (const { reject } of this.#waiting.values()) reject(this.#closedBy);
    });
  }

  /** Yields the inputs with their records encoded. If it ends early, `inputs` must end too, such as by its signal.
   * @throws ProtocolError INVALID_REQUEST for a record that does not fit its schema; the reason of the signal */
  async *encodeAll(
    task: EncodingTask,
    user: EncodingUser,
    inputs: AsyncIterable<InputRecord>,
    signal: AbortSignal,
  ): AsyncGenerator<InputRecord> {
    const id = ++this.#lastId;
    const caller = this.#callers.get(user.key) ?? { user, gone: new AbortController(), requests: 0 };
    this.#callers.set(user.key, caller);
    caller.requests++;
    const removeAbortListener = onAbort(signal, () => this.#waiting.get(id)?.reject(signal.reason));
    try {
      for await (const { inputs: batch, isLast } of inBatches(inputs))
        for (let at = 0; at < batch.length;) {
          signal.throwIfAborted();
          if (this.#closedBy !== null) throw this.#closedBy;
          const answer = Promise.withResolvers<Encoded>();
          this.#waiting.set(id, answer);
          this.#mailbox.send({ kind: "encode", id, caller: user.key, task, inputs: at === 0 ? batch : [], isLast });
          const { records, workMs, failure } = await answer.promise;
          if (isLast && at + records.length === batch.length) this.#waiting.delete(id);
          const pauseMs = user.countWork(workMs);
          if (pauseMs > 0) await delay(this.#clock, pauseMs, signal);
          for (const record of records) {
            const { line, sharesLine } = batch[at++] as InputRecord;
            yield { line, sharesLine, record };
          }
          if (failure !== null) throw errorOf(failure);
        }
    } finally {
      removeAbortListener();
      if (this.#waiting.delete(id)) this.#mailbox.send({ kind: "end", id });
      if (--caller.requests === 0) {
        this.#callers.delete(user.key);
        caller.gone.abort(CALLER_GONE);
      }
    }
  }

  /** Always answers, because the worker has no deadline of its own for the call. */
  async #askRegistry({ call, caller: key, request }: FromEncoder & { kind: "registry" }): Promise<void> {
    const caller = this.#callers.get(key);
    const response =
      caller === undefined ? { status: 503, body: "" } : await askRegistry(caller.user.registry, request, caller.gone.signal);
    this.#mailbox.send({ kind: "registry", call, response });
  }
}

/** Groups the records that have arrived. None waits for a later one, or is lost by the error of a later one. */
async function* inBatches(inputs: AsyncIterable<InputRecord>): AsyncGenerator<Batch> {
  const iterator = inputs[Symbol.asyncIterator]();
  const failed = (): null => null;
  try {
    let next = iterator.next();
    for (let result: IteratorResult<InputRecord> | null = await next; result.done !== true; result = await next) {
      const batch: InputRecord[] = [];
      const waited = nextTurn(null);
      for (let bytes = 0; result !== null && result.done !== true;) {
        batch.push(result.value);
        bytes += sizeOf(result.value.record);
        next = iterator.next();
        const arrived = next.catch(failed);
        result = batch.length < BATCH_RECORDS && bytes < BATCH_BYTES ? await Promise.race([arrived, waited]) : null;
      }
      yield { inputs: batch, isLast: result !== null };
    }
  } finally {
    // Not awaited: it waits for the record that has been asked for, which may never come.
    void iterator.return?.().catch(failed);
  }
}
