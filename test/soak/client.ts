// A measured client process: client.ts PROTOCOL BOOTSTRAP STATE_DIRECTORY. It sends its summary after each round, until it is disconnected.
import { setTimeout as delay } from "node:timers/promises";
import { nodeHost } from "@ottla/host";
import { Load } from "./load.ts";

const ROUND_MS = 7_500;
const LOCAL_RETENTION_MS = 20_000;

async function main(): Promise<void> {
  const [protocol, bootstrap = "", stateDirectory = ""] = process.argv.slice(2);
  const load = new Load({ protocol: protocol === "kafka" ? "kafka" : "grpc", bootstrap }, nodeHost().clock);
  await load.start(stateDirectory, LOCAL_RETENTION_MS);
  // Changelogs keep their tombstones for a week, whatever the cluster's default.
  const admin = load.ottla.admin();
  const internal = (await admin.listTopics()).filter((name) => name.startsWith(`${protocol}-orders-counter-`));
  await admin.alterConfigs(
    internal.map((topic) => ({ resource: { topic }, set: { "delete.retention.ms": "60000", "segment.ms": "20000" } })),
  );
  for (;;) {
    await Promise.all([load.round(), delay(ROUND_MS)]);
    process.send?.(load.summary);
  }
}

process.once("disconnect", () => process.exit());
void main();
