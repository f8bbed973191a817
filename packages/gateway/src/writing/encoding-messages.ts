// Records are validated and encoded in the worker thread. All requests share one message port to it, because opening a port costs several
// times as much as writing a record.
import type { OutgoingRecord } from "@ottla/client";
import type { Encoding, InputRecord } from "@ottla/records";
import type { RegistryRequest, RegistryResponse } from "@ottla/schemas";
import type { WorkerFailure } from "../thread/reading-task.ts";

/** The size of a batch in either direction: the defaults of a schema can make a small record large. */
export const BATCH_BYTES: number = 256 << 10;

/** By which schemas the records of a request are encoded. */
export interface EncodingTask {
  readonly topic: string;
  readonly encoding: Encoding;
}

export interface Batch {
  readonly inputs: InputRecord[];
  /** Whether the request is known to have no more records. That saves a small request the message `end`, which would wake the worker. */
  readonly isLast: boolean;
}

/** A request has an `id`, and at most one unanswered message of the kind `encode`. A `caller` is the key of a `Caller`. */
export type ToEncoder =
  /** Without `inputs`, the worker goes on with those that its last answer has left. */
  | ({ readonly kind: "encode"; readonly id: number; readonly caller: string; readonly task: EncodingTask } & Batch)
  /** Only for a request that ends before the worker has encoded all of a batch with `isLast`. */
  | { readonly kind: "end"; readonly id: number }
  | { readonly kind: "registry"; readonly call: number; readonly response: RegistryResponse };

export type FromEncoder =
  | Encoded
  | { readonly kind: "registry"; readonly call: number; readonly caller: string; readonly request: RegistryRequest };

export interface Encoded {
  readonly kind: "encoded";
  readonly id: number;
  /** The next records of the batch, which may not be all. */
  readonly records: OutgoingRecord[];
  /** For the user's quota. */
  readonly workMs: number;
  /** Why the record after them cannot be encoded. */
  readonly failure: WorkerFailure | null;
}
