// Backup and tiered storage with real processes and a real S3 server: npm run suite backup -- [options]
//   --kills N --seed S   how often nodes and the S3 server are killed before the cluster is lost, and the choices of an earlier run
//   --earlier N          how many earlier restore points are restored and checked too
//   --tiered             in place of the restore, a topic of --topic-mib on disks of --disk-mib each; by default ten times as large
//   --store directory    in place of S3
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { loseAndRestore } from "./lost-cluster.ts";
import { Store } from "./store.ts";
import { outgrowDisks } from "./tiered.ts";

const { values } = parseArgs({
  options: {
    kills: { type: "string", default: "12" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
    earlier: { type: "string", default: "3" },
    tiered: { type: "boolean", default: false },
    "disk-mib": { type: "string", default: "64" },
    "topic-mib": { type: "string" },
    store: { type: "string", default: "s3" },
  },
});
if (values.store !== "s3" && values.store !== "directory") throw new Error(`--store is "${values.store}"; it must be s3 or directory`);
const diskBytes = Number(values["disk-mib"]) * 2 ** 20;
const topicBytes = values["topic-mib"] === undefined ? 10 * diskBytes : Number(values["topic-mib"]) * 2 ** 20;

const directory = await mkdtemp(join(tmpdir(), "ottla-backup-"));
let findings: readonly string[] | undefined;
try {
  await using store = await Store.start(values.store, join(directory, "store"));
  findings = values.tiered
    ? await outgrowDisks(directory, store, { diskBytes, topicBytes })
    : await loseAndRestore(directory, store, { kills: Number(values.kills), seed: Number(values.seed), earlier: Number(values.earlier) });
  for (const finding of findings.slice(0, 20)) console.log(finding);
  console.log(`${findings.length} anomalies`);
  process.exitCode = findings.length === 0 ? 0 : 1;
} finally {
  if (findings?.length === 0) await rm(directory, { recursive: true });
  else console.log(`What nodes and programs wrote is kept in ${directory}`);
}
