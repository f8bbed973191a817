import { deepStrictEqual } from "node:assert";
import { createHash } from "node:crypto";
import { Ottla } from "@ottla/client";
import { allInSync, until } from "../rigs/faulty/in-sync.ts";

const NODES = 3;
const WITHIN_MS = 120_000;

export interface RestoreDrill {
  readonly bootstrap: readonly string[];
  /** A group that has committed offsets. */
  readonly group: string;
  turnOnBackup(): Promise<void>;
  /** Deletes all volumes, restores the backup and starts three nodes. */
  restore(): Promise<void>;
  /** Runs `ottla` in a node's container. Rejects if it fails. */
  command(...args: string[]): Promise<string>;
}

/**
 * Backs up a cluster that nobody writes to, loses it and restores it. A first restore point is made immediately, so no interval is waited for.
 * @returns what was compared
 * @throws Error if the new cluster differs from the old one, or has no backup of its own
 */
export async function runRestoreDrill({ bootstrap, group, turnOnBackup, restore, command }: RestoreDrill): Promise<string> {
  const startedMs = performance.now();
  const untilBackedUp = (which: string): Promise<void> =>
    until(WITHIN_MS, `The ${which} cluster has no backup`, () => command("backup", "status", "--exit-code").then(() => null));
  const before = await contentOf(bootstrap, group);
  await turnOnBackup();
  await untilBackedUp("old");
  await restore();
  {
    await using ottla = new Ottla({ bootstrap });
    await allInSync(ottla, NODES, WITHIN_MS);
  }
  const after = await contentOf(bootstrap, group);
  if (after.clusterId === before.clusterId) throw new Error("The old cluster is still there");
  deepStrictEqual([after.digests, after.offsets], [before.digests, before.offsets]);
  await untilBackedUp("restored");
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
  return `after the loss of all volumes, the manual's steps restored ${after.records} records in ${after.digests.size} partitions and a group's offsets (${seconds} s)`;
}

interface Content {
  readonly clusterId: string;
  readonly records: number;
  /** Of the offsets and values of each partition that has records. */
  readonly digests: ReadonlyMap<string, string>;
  readonly offsets: unknown;
}

async function contentOf(bootstrap: readonly string[], group: string): Promise<Content> {
  await using ottla = new Ottla({ bootstrap });
  const admin = ottla.admin();
  const assign = (await admin.describeTopics()).map(({ name }) => ({ topic: name, offset: "beginning" as const }));
  await using consumer = ottla.consumer({ assign, until: "end" });
  const digests = new Map<string, string>();
  let records = 0;
  for await (const { topic, partition, offset, value } of consumer) {
    const name = `${topic}-${partition}`;
    digests.set(
      name,
      createHash("sha256")
        .update(`${digests.get(name)} ${offset} `)
        .update(value ?? "")
        .digest("hex"),
    );
    records++;
  }
  const offsets = (await admin.fetchGroupOffsets(group)).map(({ topic, partition, offset }) => [topic, partition, offset]);
  if (records === 0 || offsets.length === 0)
    throw new Error(`The cluster has ${records} records and ${offsets.length} offsets of ${group}`);
  return { clusterId: (await admin.describeCluster()).clusterId, records, digests, offsets };
}
