import type { Worker } from "node:worker_threads";
import { acceptAtPort, type Clock, delay, type Network, NetworkError, onAbort, type Session, ThreadFile, type Timer } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import type { InputRecord } from "@ottla/records";
import type { ConnectedClient, RemoteCluster } from "../callers.ts";
import { EncodingClient, type EncodingUser } from "../writing/encoding-client.ts";
import type { EncodingTask } from "../writing/encoding-messages.ts";
import {
  OUTPUT_SERVICE,
  type ReadingTask,
  errorOf,
  CPU_TIME_SERVICE,
  type PostedCluster,
  REGISTRY_SERVICE,
  type ThreadMemory,
  type WorkerMessage,
} from "./reading-task.ts";
import { answerRegistryRequest } from "../registry/registry-relay.ts";

/** How long the thread is kept alive after its last task. */
const IDLE_MS = 30_000;
/** About the CPU time that it takes to start the thread and to compile its code. */
const START_MS = 500;
const MAX_YOUNG_MB = 48;
const MAX_FRAME_BYTES = 68 << 20;

const file = new ThreadFile(import.meta.url, "reading-worker");

/** The user for whom a task runs. */
export interface TaskUser extends Pick<ConnectedClient, "network" | "registry" | "countWork" | "remote"> {
  readonly signal: AbortSignal;
}

/** Encodes the records of one request. */
interface ThreadEncoder extends Disposable {
  /** See {@link EncodingClient.encodeAll}. */
  encodeAll(inputs: AsyncIterable<InputRecord>): AsyncIterable<InputRecord>;
}

/**
 * A worker thread for requests that read many records or use schemas, so that decoding, validating, filtering and JSON encoding do not
 * block the node's event loop. It starts with the first such request, and ends after IDLE_MS without one.
 */
export class ReadingThread {
  readonly #clock: Clock;
  readonly #onFailure: (error: unknown) => void;
  readonly #memory: ThreadMemory | undefined;
  #worker: Worker | null = null;
  #encoding: EncodingClient | null = null;
  #tasks = 0;
  #idle: Timer | null = null;
  /** The work that the main thread has done in place of this one since a monotonic time. */
  #postponed = { sinceMs: -Infinity, workMs: 0 };

  /** False in a program that has bundled this package without the file of the thread. */
  static readonly isAvailable: boolean = file.isAvailable;

  /** @param onFailure called when the thread ends unexpectedly, which ends its tasks */
  constructor(clock: Clock, onFailure: (error: unknown) => void, memory?: ThreadMemory) {
    this.#memory = memory;
    this.#clock = clock;
    this.#onFailure = onFailure;
  }

  get isRunning(): boolean {
    return this.#worker !== null;
  }

  /**
   * Counts work that the main thread has done in place of this one, and returns whether it should go on. It should until the work of all
   * requests within IDLE_MS has cost as much as a start, so an occasional read of moderate size starts no thread.
   */
  postponeStart(workMs: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#postponed.sinceMs >= IDLE_MS) this.#postponed = { sinceMs: nowMs, workMs: 0 };
    this.#postponed.workMs += workMs;
    return !this.isRunning && this.#postponed.workMs < START_MS;
  }

  /** Has the worker read the requested records, and writes them to the output.
   * @throws ProtocolError, or the reason of the signal */
  async read(task: ReadingTask, user: TaskUser, write: (text: Uint8Array) => Promise<void>): Promise<void> {
    const { network, registry, signal } = user;
    signal.throwIfAborted();
    using _ = this.#keepAlive();
    const remote = user.remote && (await withCurrentCredentials(user.remote));
    const { port1, port2 } = new MessageChannel();
    const sessions = new Set<Session>();
    let removeAbortListener = (): void => {};
    try {
      await new Promise<void>((resolve, reject) => {
        // The worker talks to this thread in sessions, which are two-way streams of frames over the port. The callback accepts a session by
        // returning its response headers.
        acceptAtPort(port1, (session) => {
          if (session.service === OUTPUT_SERVICE) {
            sessions.add(session);
            void writeAll(session, write)
              .then(() => throwIfFailed(session))
              .then(resolve, reject);
          } else if (session.service === CPU_TIME_SERVICE) void chargeWork(session, user, this.#clock).catch(reject);
          else if (session.service === REGISTRY_SERVICE) void answerRegistryRequest(session, registry, signal).catch(reject);
          else return relay(session, network, signal);
          return {};
        });
        port1.once("close", () => reject(new Error("The thread that reads records has ended")));
        removeAbortListener = onAbort(signal, () => reject(signal.reason as Error));
        this.#ensureWorker().postMessage({ task, port: port2, remote } satisfies WorkerMessage, [port2]);
      });
    } finally {
      removeAbortListener();
      for (const session of sessions) session.close();
      // Closing the port makes the worker abort this task.
      port1.close();
    }
  }

  /** Has the worker encode the records of one request. Dispose the result when the request has ended.
   * @throws ProtocolError UNSUPPORTED_VERSION */
  encoder(task: EncodingTask, user: EncodingUser, signal: AbortSignal): ThreadEncoder {
    return {
      encodeAll: (inputs) => this.#ensureEncoding().encodeAll(task, user, inputs, signal),
      [Symbol.dispose]: this.#keepAlive()[Symbol.dispose],
    };
  }

  async close(): Promise<void> {
    this.#idle?.cancel();
    const worker = this.#worker;
    this.#worker = this.#encoding = null;
    await worker?.terminate();
  }

  /** Keeps the thread from ending for being idle, until the result is disposed. */
  #keepAlive(): Disposable {
    if (!ReadingThread.isAvailable)
      throw new ProtocolError("UNSUPPORTED_VERSION", "This program lacks the file reading-worker.cjs, which decoding and encoding need");
    this.#idle?.cancel();
    this.#tasks++;
    const release = (): void => {
      if (--this.#tasks === 0) this.#idle = this.#clock.after(IDLE_MS, () => void this.close());
    };
    return { [Symbol.dispose]: release };
  }

  #ensureEncoding(): EncodingClient {
    if (this.#encoding !== null) return this.#encoding;
    const { port1, port2 } = new MessageChannel();
    this.#ensureWorker().postMessage({ encodingPort: port2 } satisfies WorkerMessage, [port2]);
    return (this.#encoding = new EncodingClient(port1, this.#clock));
  }

  #ensureWorker(): Worker {
    if (this.#worker !== null) return this.#worker;
    // V8's young generation holds garbage too, and grows to 48 MB or more by default.
    const youngMb = Math.min(MAX_YOUNG_MB, (this.#memory?.garbageBytes ?? Infinity) / 2 ** 20 / 4);
    const worker = file.start(this.#memory, { maxYoungGenerationSizeMb: youngMb });
    this.#worker = worker;
    worker.on("error", (error) => {
      if (this.#worker === worker) this.#worker = this.#encoding = null;
      this.#onFailure(error);
    });
    return worker;
  }
}

async function withCurrentCredentials({ tls, password, token, ...cluster }: RemoteCluster): Promise<PostedCluster> {
  return {
    ...cluster,
    tls: typeof tls === "function" ? tls() : tls,
    password: typeof password === "function" ? await password() : password,
    token: typeof token === "function" ? await token() : token,
  };
}

async function writeAll(session: Session, write: (text: Uint8Array) => Promise<void>): Promise<void> {
  for await (const text of session.frames) await write(text);
}

/** Waits for the end of a session. If the worker has closed it with an error, rejects with that error. */
async function throwIfFailed(session: Session): Promise<void> {
  const reason = await session.closed;
  if (reason.kind !== "finished") throw errorOf(reason);
}

/**
 * Charges each CPU time that the worker reports to the user's quota, and echoes the report once the user is no longer throttled. The worker
 * waits for that echo.
 */
async function chargeWork(session: Session, { countWork, signal }: TaskUser, clock: Clock): Promise<void> {
  for await (const ms of session.frames) {
    const pauseMs = countWork(Number(Buffer.from(ms).toString()));
    if (pauseMs > 0) await delay(clock, pauseMs, signal);
    await session.send([ms]).catch(ignoreSessionClosed);
  }
}

/**
 * Connects a session of the worker to a broker, and forwards the frames both ways. The address is a placeholder: the network finds brokers
 * by id.
 */
async function relay(session: Session, network: Network, signal: AbortSignal): Promise<Session["attributes"]> {
  const { service, attributes } = session;
  const broker = await network.dial({ host: "localhost", port: 9093 }, service, { attributes, maxFrameBytes: MAX_FRAME_BYTES, signal });
  void forward(session, broker);
  void forward(broker, session);
  return broker.attributes;
}

async function forward(from: Session, to: Session): Promise<void> {
  try {
    for await (const frame of from.frames) await to.send([frame]);
  } catch (error) {
    ignoreSessionClosed(error);
  }
  const { kind, code = "NETWORK_EXCEPTION", message } = await from.closed;
  to.close(kind === "finished" ? undefined : { code, message });
}

/** Ignores the error of a closed session, whose peer already knows the reason. Rethrows other errors. */
function ignoreSessionClosed(error: unknown): void {
  if (!(error instanceof NetworkError)) throw error;
}
