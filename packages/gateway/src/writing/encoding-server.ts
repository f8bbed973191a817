import type { MessagePort } from "node:worker_threads";
import type { OutgoingRecord } from "@ottla/client";
import { CoalescedJob } from "@ottla/host";
import { type InputRecord, type LoadEncoder, RecordEncoder, sizeOf } from "@ottla/records";
import type { RegistryRequest, RegistryResponse, SchemaRegistry } from "@ottla/schemas";
import type { ChosenEncoder, SchemaEncoders } from "@ottla/schemas/internal";
import { Mailbox } from "../thread/mailbox.ts";
import { type WorkerFailure, workerFailureOf } from "../thread/reading-task.ts";
import { BATCH_BYTES, type FromEncoder, type ToEncoder } from "./encoding-messages.ts";

/** The worker lets other tasks run after this long. */
const TURN_MS = 20;

interface OpenRequest {
  /** It keeps the schemas that it has loaded, so that one request does not mix the versions of a subject. */
  readonly encoder: Promise<RecordEncoder>;
  readonly work: Work;
  inputs: InputRecord[];
}

/** The time of a request that has not been reported for the user's quota yet. */
interface Work {
  ms: number;
}

/**
 * The worker's side of encoding. Each request gets its schemas from a call of the registry that is made for its own caller and begins after
 * the request, so a new version or a revoked permission takes effect at once. Only the parsing of a text is remembered.
 */
export class EncodingServer {
  readonly #mailbox: Mailbox<FromEncoder, ToEncoder>;
  readonly #limitGarbage: () => Disposable | undefined;
  readonly #requests = new Map<number, OpenRequest>();
  /** The schemas that requests are waiting for, by caller and choice. */
  readonly #loads = new Map<string, { readonly job: CoalescedJob<ChosenEncoder>; waiting: number }>();
  readonly #registryCalls = new Map<number, (response: RegistryResponse) => void>();
  #encoders: SchemaEncoders | null = null;
  #garbageLimit: Disposable | undefined;
  #lastCall = 0;

  /** @param limitGarbage its limit holds while any request is open */
  constructor(port: MessagePort, limitGarbage: () => Disposable | undefined) {
    this.#mailbox = new Mailbox(port, (message) => this.#receive(message));
    this.#limitGarbage = limitGarbage;
  }

  #receive(message: ToEncoder): void {
    if (message.kind === "encode") void this.#encode(message);
    else if (message.kind === "registry") {
      this.#registryCalls.get(message.call)?.(message.response);
      this.#registryCalls.delete(message.call);
    } else this.#end(message.id);
  }

  #end(id: number): void {
    if (this.#requests.delete(id) && this.#requests.size === 0) this.#garbageLimit?.[Symbol.dispose]();
  }

  async #encode({ id, caller, task, inputs, isLast }: ToEncoder & { kind: "encode" }): Promise<void> {
    let request = this.#requests.get(id);
    if (request === undefined) {
      if (this.#requests.size === 0) this.#garbageLimit = this.#limitGarbage();
      const work = { ms: 0 };
      const load: LoadEncoder = async (which, options) => metered(await this.#load(caller, which, options), work);
      request = { encoder: RecordEncoder.openWith(load, task.topic, task.encoding), work, inputs };
      this.#requests.set(id, request);
    } else if (inputs.length > 0) request.inputs = inputs;
    const records: OutgoingRecord[] = [];
    const beganMs = performance.now();
    let failure: WorkerFailure | null = null;
    try {
      const encoder = await request.encoder;
      let bytes = 0;
      for (const input of request.inputs) {
        const record = await encoder.encode(input);
        records.push(record);
        bytes += sizeOf(record);
        if (bytes >= BATCH_BYTES || performance.now() - beganMs >= TURN_MS) break;
      }
    } catch (error) {
      failure = workerFailureOf(error);
    }
    request.inputs.splice(0, records.length);
    if (isLast && request.inputs.length === 0) this.#end(id);
    this.#mailbox.send({ kind: "encoded", id, records, workMs: request.work.ms, failure });
    request.work.ms = 0;
  }

  /** Requests of one caller that want the same schema at the same time share the calls of the registry. */
  async #load(caller: string, ...choice: Parameters<LoadEncoder>): Promise<ChosenEncoder> {
    const key = JSON.stringify([caller, choice]);
    let load = this.#loads.get(key);
    if (load === undefined) {
      const job = new CoalescedJob(async () => {
        const { SchemaEncoders } = await import("@ottla/schemas/internal");
        return (this.#encoders ??= new SchemaEncoders()).load(await this.#registryOf(caller), ...choice);
      });
      this.#loads.set(key, (load = { job, waiting: 0 }));
    }
    load.waiting++;
    try {
      return await load.job.run();
    } finally {
      if (--load.waiting === 0) this.#loads.delete(key);
    }
  }

  async #registryOf(caller: string): Promise<SchemaRegistry> {
    const ask = (request: RegistryRequest): Promise<RegistryResponse> =>
      new Promise((resolve) => {
        const call = ++this.#lastCall;
        this.#registryCalls.set(call, resolve);
        this.#mailbox.send({ kind: "registry", call, caller, request });
      });
    return new (await import("@ottla/schemas")).SchemaRegistry({ request: ask });
  }
}

/** Times the encoder's own calls. The time around an `await` would include the wait for the registry, and the work of other requests. */
function metered({ schema, header, encode, fromCells }: ChosenEncoder, work: Work): ChosenEncoder {
  const timed = <T>(run: () => T): T => {
    const beganMs = performance.now();
    try {
      return run();
    } finally {
      work.ms += performance.now() - beganMs;
    }
  };
  return {
    schema,
    header,
    encode: (json, branches) => timed(() => encode(json, branches)),
    fromCells: (cells, numberOf) => timed(() => fromCells(cells, numberOf)),
  };
}
