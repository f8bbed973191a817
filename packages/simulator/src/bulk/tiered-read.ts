import { STORE_URL } from "../remote/remote-scenario.ts";
import { backlogSize, readBacklog, writeBacklog } from "./backlog.ts";
import type { Path, Stage } from "./stage.ts";

const OBJECT_BYTES = 8 << 20;
const tieredSettings = { "remote.storage.enable": "true", "local.retention.ms": "1" };

/** Consumers read a backlog that only the object store has, and the store is behind a slow link. */
export async function readTiered(stage: Stage): Promise<void> {
  const { transfer, counts, run } = stage;
  using site = await stage.startCluster(1, {
    "remote.storage.url": STORE_URL,
    "remote.storage.object.bytes": OBJECT_BYTES,
    "remote.backup.interval.ms": 1_000,
  });
  await site.createTopic([1], tieredSettings);
  await writeBacklog(stage, [site.near]);
  const isOnlyInStore = (): boolean => site.replicasAt(1).every(({ log }) => log.startOffset === log.endOffset);
  await run.until("L15", () => (isOnlyInStore() ? null : "the broker still has records of the tiered topic"));
  const { stores } = site;
  const path: Path = {
    set: ({ roundTripMs, bytesPerSecond }) => (stores.fault = () => ({ slowMs: roundTripMs, bytesPerSecond })),
    carriedBytes: () => stores.bytes.get,
  };
  const clients = site.connectConsumers();
  const { usefulBytes, stepBytes } = backlogSize(transfer, transfer.partitions);
  await stage.watch(path, {
    usefulBytes,
    // An object is served only when all of it has arrived, because its checksum covers all of it.
    stepBytes: Math.min(usefulBytes, Math.max(stepBytes, OBJECT_BYTES)),
    start: () => readBacklog(stage, clients),
    progress: () => counts.read,
  });
}
