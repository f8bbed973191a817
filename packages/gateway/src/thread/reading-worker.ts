// The entry point of the worker thread that ReadingThread starts.
import { parentPort, workerData } from "node:worker_threads";
import { Ottla } from "@ottla/client";
import { NetworkError, nodeHost, PortNetwork, type Session, silentLogger } from "@ottla/host";
import { RecordDecoder } from "@ottla/records";
import type { SchemaRegistry } from "@ottla/schemas";
import { copyRecords } from "../reading/copy-records.ts";
import { limitHeldBatches } from "../reading/read-budget.ts";
import { EncodingServer } from "../writing/encoding-server.ts";
import { copyPage } from "../paging/copy-page.ts";
import {
  OUTPUT_SERVICE,
  CPU_TIME_SERVICE,
  type PostedCluster,
  type TaskMessage,
  type ThreadMemory,
  REGISTRY_SERVICE,
  workerFailureOf,
  type WorkerMessage,
} from "./reading-task.ts";
import { WorkerOutput } from "./worker-output.ts";
import { registryThrough } from "../registry/registry-relay.ts";

const host = nodeHost();
const memory: ThreadMemory | undefined = workerData ?? undefined;
if (memory !== undefined) limitHeldBatches(memory.readBytes);
/** A placeholder: every session goes through the message port to the main thread, whatever its address. */
const ADDRESS = { host: "localhost", port: 9093 };

/** All tasks for a remote cluster share a client, so that each page of records needs no new logins. It ends with the thread. */
let remoteClient: Ottla | undefined;
/** The cluster of the latest task, whose credentials `remoteClient` uses for its new connections. */
let latest: PostedCluster;

parentPort?.on("message", (message: WorkerMessage) => {
  if ("encodingPort" in message) void new EncodingServer(message.encodingPort, limitGarbage);
  else void run(message);
});

function limitGarbage(): Disposable | undefined {
  return memory && host.memory?.limitGarbage(memory.garbageBytes / 2);
}

function clientOf(remote: PostedCluster): Ottla {
  latest = remote;
  const { tls, password, token } = remote;
  return (remoteClient ??= new Ottla({
    ...remote,
    tls: typeof tls === "object" ? () => (typeof latest.tls === "object" ? latest.tls : tls) : tls,
    password: password === undefined ? undefined : () => latest.password ?? password,
    token: token === undefined ? undefined : () => latest.token ?? token,
    logger: silentLogger,
  }));
}

/** Serves one request to read: sends the main thread the text of the response. */
async function run({ task, port, remote }: TaskMessage): Promise<void> {
  using _ = limitGarbage();
  const requestEnded = new AbortController();
  port.on("close", () => requestEnded.abort(new Error("the request has ended")));
  const { signal } = requestEnded;
  const network = new PortNetwork(port);
  const dial = (service: string): Promise<Session> => network.dial(ADDRESS, service, { attributes: {}, maxFrameBytes: Infinity, signal });
  // Each task has schemas of its own, because each user may see others.
  const openRegistry = async (): Promise<SchemaRegistry> =>
    new (await import("@ottla/schemas")).SchemaRegistry({ request: registryThrough(() => dial(REGISTRY_SERVICE)) });
  try {
    // Two sessions to the main thread: `text` carries the response, and `work` the reports of CPU time.
    const [text, work] = await Promise.all([dial(OUTPUT_SERVICE), dial(CPU_TIME_SERVICE)]);
    const output = new WorkerOutput(text, work);
    let ottla: Ottla | undefined;
    try {
      const { reading, isEvents, isRegistryOptional } = task;
      const decoder =
        reading.decode.length === 0 ? null : await RecordDecoder.open(await openRegistry(), reading.decode, { isRegistryOptional });
      ottla =
        remote === undefined
          ? new Ottla({ bootstrap: "localhost:9093", clientId: "http", host: { ...host, network }, logger: silentLogger })
          : clientOf(remote);
      if ("direction" in reading) await copyPage({ ottla, plan: reading, decoder, signal, output });
      else await copyRecords({ ottla, reading, decoder, isEvents, signal, maxRecords: Infinity, output });
      await output.close();
    } catch (error) {
      await output.close(workerFailureOf(error));
    } finally {
      if (ottla !== remoteClient) await ottla?.close();
    }
  } catch (error) {
    // Errors caused by a disconnected client are ignored, including a NetworkError, because a task's sessions can close before the signal
    // aborts. An uncaught error would end the thread, and with it the tasks of all other clients.
    if (!signal.aborted && !(error instanceof NetworkError)) throw error;
  } finally {
    await network.close();
  }
}
