import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Ottla } from "@ottla/client";
import { allInSync } from "../../rigs/faulty/in-sync.ts";
import type { Load } from "../load.ts";
import type { Fault } from "./fault.ts";

const run = promisify(execFile);
const settleMs = 60_000;
const feature = "metadata.version";

/** Whatever is planned fails no send. @throws Error when one has failed meanwhile */
async function withoutFailedSends(load: Load, work: () => Promise<void>): Promise<void> {
  const before = load.failed;
  await work();
  // Those under way have met with it too.
  await load.progress(load.inFlight);
  if (load.failed > before) throw new Error(`${load.failed - before} sends failed while nodes were restarted in turn`);
}

async function levelOf(ottla: Ottla): Promise<number | undefined> {
  const { features } = await ottla.admin().describeCluster();
  return features.find(({ name }) => name === feature)?.level;
}

export const rollingFaults: readonly Fault[] = [
  {
    name: "rolling-restart",
    alone: true,
    async happen({ rig: { cluster }, ottla, load }) {
      await withoutFailedSends(load, async () => {
        for (const nodeId of cluster.nodeIds) {
          await cluster.stopNode(nodeId);
          await cluster.startNode(nodeId);
          await allInSync(ottla, cluster.nodeIds.length, settleMs);
        }
      });
      return "restarted every node, one after the other";
    },
  },
  {
    name: "rolling-upgrade",
    alone: true,
    async happen({ rig: { cluster, builds }, ottla, load }) {
      const former = builds.level;
      const launcher = await builds.makeNext();
      const { level } = builds;
      await withoutFailedSends(load, async () => {
        for (const nodeId of cluster.nodeIds) {
          const early = await ottla
            .admin()
            .updateFeature(feature, level)
            .catch(() => null);
          if (early !== null) throw new Error(`${feature} was raised to ${level} while node ${nodeId} supports ${former} at most`);
          builds.install(nodeId, launcher);
          await cluster.stopNode(nodeId);
          await cluster.startNode(nodeId);
          await allInSync(ottla, cluster.nodeIds.length, settleMs);
          // Both versions serve side by side.
          await load.progress(200);
        }
        builds.installEverywhere(launcher);
        await run(process.execPath, [launcher, "feature", "upgrade", "--bootstrap", cluster.bootstrap.join(",")]);
        await load.progress(200);
      });
      const now = await levelOf(ottla);
      if (now !== level) throw new Error(`${feature} is ${now} after it was raised to ${level}`);
      return `every node upgraded in turn under load, then ${feature} from ${former} to ${level}`;
    },
  },
];
