import { setTimeout as delay } from "node:timers/promises";
import { allInSync, until } from "../../rigs/faulty/in-sync.ts";
import { founders } from "../../rigs/faulty/faulty-cluster.ts";
import type { Load } from "../load.ts";
import type { Fault } from "./fault.ts";
import { firstLeader } from "./processes.ts";

/**
 * How long we wait for an acknowledgement from a leader that is cut off from the other nodes. This is less than the default of
 * `broker.session.timeout.ms`, after which the controllers would fence that broker and elect another leader.
 */
const unheardMs = 2_000;
/**
 * How often we cut the leader off before we kill it without having seen an acknowledgement. On a busy machine, even a broken leader may
 * acknowledge nothing within `unheardMs`, so a single attempt could miss the bug.
 */
const attempts = 3;

/** Whether a record that is sent to partition 0 from now on is acknowledged within `withinMs`. */
async function acknowledges({ events }: Load, withinMs: number): Promise<boolean> {
  const sinceMs = performance.now();
  while (performance.now() < sinceMs + withinMs) {
    await delay(20);
    if (events.some((event) => event.kind === "send" && event.partition === 0 && event.outcome === "ok" && event.invokedMs >= sinceMs))
      return true;
  }
  return false;
}

/**
 * Cuts a partition's leader off from the other nodes while producers still reach it, and then kills it. The records that only this leader
 * has are lost, so it must not have acknowledged any of them.
 */
export const unheardLeaderFault: Fault = {
  name: "kill-unheard-leader",
  needs: "network",
  alone: true,
  async happen(scene) {
    const { rig, load } = scene;
    const { cluster, network } = rig;
    if (!network) throw new Error("This machine gives no network of its own");
    for (let attempt = 1; ; attempt += 1) {
      // Wait until writes succeed. Before its followers have connected, even a broken leader acknowledges nothing.
      await acknowledges(load, 10_000);
      // The leader removes a follower from the ISR if that follower is behind when it connects. Wait until the ISR is complete again, or no
      // other replica could be elected after the kill.
      await allInSync(load.ottla, founders, 30_000);
      const leader = await firstLeader(scene);
      const others = cluster.nodeIds.filter((nodeId) => nodeId !== leader);
      for (const other of others) await network.cut(leader, "both", other);
      const alone = (await acknowledges(load, unheardMs)) && (await firstLeader(scene)) === leader;
      if (!alone && attempt < attempts) {
        await network.heal(leader);
        continue;
      }
      await cluster.killNode(leader);
      await network.bury(leader, others);
      // Restart the node only after another node leads. If it became the leader again, its records would survive and hide the bug.
      await until(30_000, "No other node leads", async () => {
        const next = await firstLeader(scene);
        return others.includes(next) ? null : `node ${next} does`;
      });
      await cluster.startNode(leader);
      return `killed node ${leader}, the leader of partition 0, which only clients heard and which acknowledged ${alone ? "all the same" : "nothing more"}`;
    }
  },
};
