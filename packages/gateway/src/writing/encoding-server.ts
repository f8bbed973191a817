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
  inputs: InputRecord[];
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
    } else if (this.#requests.delete(message.id) && this.#requests.size === 0) this.#garbageLimit?.[Symbol.dispose]();
  }

  async #encode({ id, caller, task, inputs }: ToEncoder & { kind: "encode" }): Promise<void> {
    let request = this.#requests.get(id);
    if (request === undefined) {
      if (this.#requests.size === 0) this.#garbageLimit = this.#limitGarbage();
      const load: LoadEncoder = (which, options) => this.#load(caller, which, options);
      request = { encoder: RecordEncoder.openWith(load, task.topic, task.encoding), inputs };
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
    this.#mailbox.send({ kind: "encoded", id, records, workMs: performance.now() - beganMs, failure });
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
