// A member of a group that prints "PARTITION OFFSET" for each record it reads, until SIGTERM lets it leave. Runs where drivers/platformatic.mjs does.
// platformatic.mjs BOOTSTRAP GROUP TOPIC classic|consumer
import { createRequire } from "node:module";
import path from "node:path";
import { pathToFileURL } from "node:url";

const resolve = createRequire(path.join(process.cwd(), "package.json")).resolve;
const { Consumer } = await import(pathToFileURL(resolve("@platformatic/kafka")).href);

const [bootstrap, groupId, topic, groupProtocol] = process.argv.slice(2);
let consumer;
let isLeaving = false;
process.once("SIGTERM", () => {
  isLeaving = true;
  void consumer.close(true).then(() => process.exit());
});

while (!isLeaving) {
  consumer = new Consumer({
    ...{ clientId: "compat", bootstrapBrokers: bootstrap.split(","), groupId, groupProtocol, maxWaitTime: 500 },
    ...{ retries: 30, retryDelay: 100, timeout: 20_000, metadataMaxAge: 1_000 },
    ...(groupProtocol === "classic" ? { sessionTimeout: 6_000, heartbeatInterval: 500 } : {}),
  });
  try {
    await read();
  } catch (error) {
    if (!needsNewConsumer(error)) throw error;
    console.error(`Starting again: ${error.message}`);
    await consumer.close(true);
  }
}

async function read() {
  const stream = await consumer.consume({ topics: [topic], mode: "committed", fallbackMode: "earliest", autocommit: 500 });
  // With this protocol the client does not join again after its session has expired, and keeps reading its old partitions.
  if (groupProtocol === "consumer")
    consumer.on("consumer:heartbeat:error", ({ error }) => has(error, "UNKNOWN_MEMBER_ID") && stream.destroy(error));
  for await (const { partition, offset } of stream) process.stdout.write(`${partition} ${offset}\n`);
}

/**
 * The client retries a fetch as a whole. If its partitions no longer have the same leader, it asks the old one until its retries are used
 * up.
 */
function needsNewConsumer(error) {
  return has(error, "UNKNOWN_MEMBER_ID") || has(error, "NOT_LEADER_OR_FOLLOWER") || has(error, "PLT_KFK_NETWORK");
}

function has(error, code) {
  return error.apiId === code || error.code === code || (error.errors ?? []).some((each) => has(each, code));
}
