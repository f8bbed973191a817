import type { MessagePort } from "node:worker_threads";
import type { TlsOptions } from "@ottla/client";
import { type ErrorName, ProtocolError } from "@ottla/protocol";
import type { RemoteCluster } from "../callers.ts";
import { failureOf } from "../http/reply.ts";
import type { PagePlan } from "../paging/page-plan.ts";
import type { ReadPlan } from "../reading/reading.ts";

/** A read request that the main thread hands to the worker of ReadingThread. */
export interface ReadingTask {
  /** The partitions, offsets and filter to read with. */
  readonly reading: ReadPlan | PagePlan;
  /** Whether the response is for an EventSource. */
  readonly isEvents: boolean;
  /** Whether records keep their bytes if the schema registry fails. Otherwise the request fails. */
  readonly isRegistryOptional: boolean;
}

/** What the thread gets of a node's memory plan. */
export interface ThreadMemory {
  /** For large decompressed batches. */
  readonly readBytes: number;
  readonly garbageBytes: number;
}

/** What the main thread posts to the worker: a read, or once the port over which all records are encoded. */
export type WorkerMessage = TaskMessage | { readonly encodingPort: MessagePort };

export interface TaskMessage {
  readonly task: ReadingTask;
  readonly port: MessagePort;
  /** The cluster to which the worker connects by itself; undefined if it reaches the brokers through the port. */
  readonly remote: PostedCluster | undefined;
}

/** A function cannot be posted to a thread, so each task carries the credentials that are current when it starts. */
export interface PostedCluster extends RemoteCluster {
  readonly tls: boolean | TlsOptions | undefined;
  readonly password: string | undefined;
  readonly token: string | undefined;
}

// For each task the worker opens sessions to the main thread over a message port, and names the service that it wants.
/** The main thread's service to which the worker sends the text of the response. */
export const OUTPUT_SERVICE = "output";
/** The main thread's service to which the worker reports its CPU time in ms. It responds once the user is no longer throttled. */
export const CPU_TIME_SERVICE = "work";
/** The main thread's service that passes one request to the schema registry. */
export const REGISTRY_SERVICE = "registry";

/** The code with which the worker reports an unexpected error, which the node then logs. */
const UNEXPECTED_ERROR_CODE = "UNKNOWN_SERVER_ERROR";

/** An error on its way from the worker to the main thread. */
export interface WorkerFailure {
  readonly code: string;
  readonly message: string;
}

export function workerFailureOf(error: unknown): WorkerFailure {
  const failure = failureOf(error);
  if (failure !== null) return { code: failure.error, message: failure.message };
  return { code: UNEXPECTED_ERROR_CODE, message: error instanceof Error ? (error.stack ?? "") : String(error) };
}

export function errorOf({ code, message }: { readonly code?: string | undefined; readonly message: string }): Error {
  return code === undefined || code === UNEXPECTED_ERROR_CODE ? new Error(message) : new ProtocolError(code as ErrorName, message);
}
