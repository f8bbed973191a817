import { parentPort, workerData } from "node:worker_threads";
import { messageOf } from "@ottla/host";
import { BrokerCluster, Calls } from "@ottla/testbed";
import type { AnswerMessage, CallMessage, Started, ThreadData } from "./messages.ts";

// The thread in which the brokers of a test run. Nothing that the test does to its own globals, modules or event loop reaches them.

const { brokers, settings, setup, imitate, started: startReportBuffer } = workerData as ThreadData;

/** Reports how the start went through shared memory, because the test's thread may be blocked while it waits for the addresses. */
function reportStart(outcome: Started): void {
  // The buffer holds an int32 that becomes 1 once the rest is written, an int32 with the length of the JSON text, and then that text.
  const text = Buffer.from(JSON.stringify(outcome));
  new Uint8Array(startReportBuffer, 8, text.byteLength).set(text);
  const head = new Int32Array(startReportBuffer, 0, 2);
  head[1] = text.byteLength;
  Atomics.store(head, 0, 1);
  Atomics.notify(head, 0);
}

/** Starts the brokers, and returns the object whose methods the test's thread calls by message. */
async function start(): Promise<Calls> {
  const cluster = await BrokerCluster.start(brokers, settings, setup.users ?? null, imitate);
  // In a worker `process.exit` ends only the thread. It is called if the cluster closes late, after it has waited for its last client to
  // disconnect.
  const calls = new Calls(cluster, () => process.exit());
  await calls.setUp(setup);
  const { bootstrap, kafkaBootstrap, schemaRegistry, logins } = cluster;
  reportStart({ bootstrap, kafkaBootstrap, schemaRegistry, logins });
  return calls;
}

async function answer(calls: Promise<Calls>, { id, name, args }: CallMessage): Promise<AnswerMessage> {
  try {
    const target = await calls;
    const method = target[name] as (...given: unknown[]) => Promise<unknown>;
    return { id, value: await method.apply(target, [...args]) };
  } catch (error) {
    return { id, failed: messageOf(error) };
  }
}

const calls = start();
calls.catch((error: unknown) => reportStart({ failed: messageOf(error) }));
parentPort?.on("message", (message: CallMessage) => {
  void answer(calls, message).then((answered) => parentPort?.postMessage(answered));
});
