import { mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { afterAll, expect, test } from "vitest";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { freePort } from "../rigs/ports.ts";
import { Ext4Image } from "../powerloss/ext4-image.ts";

const imageBytes = 64 << 20;
const nodeIds = [1, 2, 3];

/** A disk of its own for each node, or why there are none. */
const folder = await mkdtemp(join(tmpdir(), "ottla-full-disks-"));
const disks = await Promise.all(nodeIds.map((nodeId) => Ext4Image.make(join(folder, `${nodeId}`), imageBytes))).catch((error: unknown) =>
  error instanceof Error ? error.message : String(error),
);
const why = typeof disks === "string" ? ` (skipped, this machine gives no ext4 images: ${disks.split("\n")[0]})` : "";

afterAll(async () => {
  if (typeof disks !== "string") for (const disk of disks) await disk[Symbol.asyncDispose]();
  await rm(folder, { recursive: true, force: true });
});

/** Other programs take every byte, also those that the file system keeps for root. */
async function fill({ mountPoint }: Ext4Image): Promise<void> {
  const { length } = await readdir(mountPoint);
  for (const bytes of [1 << 20, 4096, 1024])
    for (let at = 0; ; at++) {
      const failed = await writeFile(join(mountPoint, `filler-${length}-${bytes}-${at}`), new Uint8Array(bytes), { flush: true }).then(
        () => false,
        () => true,
      );
      if (failed) break;
    }
}

test.skipIf(typeof disks === "string")(
  `nodes whose disks were all filled to the last byte start again, and go on once records and topics are deleted${why}`,
  async () => {
    if (typeof disks === "string") return;
    let next = 0;
    await using cluster = await ClusterProcesses.start({
      directory: folder,
      settings: { "log.segment.bytes": "16777216" },
      site: async () => ({
        host: "127.0.0.1",
        kafka: await freePort(),
        grpc: await freePort(),
        node: await freePort(),
        http: await freePort(),
        dataDir: join(disks[next++]?.mountPoint ?? "", "data"),
      }),
    });
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    const admin = ottla.admin();
    for (const name of ["orders", "old"]) await admin.createTopic({ name, partitions: 1, replicationFactor: 3 });
    await using producer = ottla.producer();
    const value = "x".repeat(100_000);
    for (const topic of ["orders", "old"]) await Promise.all(Array.from({ length: 80 }, () => producer.send(topic, { value })));
    const hasReserves = async (): Promise<boolean> => {
      const names = await Promise.all(nodeIds.map((nodeId) => readdir(join(cluster.dataDir(nodeId), "log"))));
      return names.every((each) => each.includes("reserve.space"));
    };
    await expect.poll(hasReserves).toBe(true);

    // Kill the nodes before filling the disks. A running node frees space from its reserve file when the disk is full, and `fill` would use
    // up that space too, possibly the whole reserve.
    for (const nodeId of nodeIds) await cluster.killNode(nodeId);
    for (const disk of disks) await fill(disk);
    await Promise.all(nodeIds.map((nodeId) => cluster.startNode(nodeId)));

    await admin.deleteRecords([{ topic: "orders", partition: 0, before: "end" }]);
    await admin.deleteTopics(["old"]);
    await producer.send("orders", { value });
    const [start] = await admin.listOffsets([{ topic: "orders", partition: 0, at: "earliest" }]);
    expect(start?.offset).toBe(80);
  },
);
