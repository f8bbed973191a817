import { setTimeout as delay } from "node:timers/promises";
import { allInSync, until } from "../../rigs/faulty/in-sync.ts";
import { founders } from "../../rigs/faulty/faulty-cluster.ts";
import type { Load } from "../load.ts";
import type { Fault } from "./fault.ts";
import { firstLeader } from "./processes.ts";

/** Shorter than it takes the controllers to fence a broker. */
const unheardMs = 2_000;
/** On a busy machine a leader may have no time for anything meanwhile. */
const attempts = 3;

/** Whether anything is acknowledged in partition 0, within so long, that is sent from now on. */
async function acknowledges({ events }: Load, withinMs: number): Promise<boolean> {
  const sinceMs = performance.now();
  while (performance.now() < sinceMs + withinMs) {
    await delay(20);
    if (events.some((event) => event.kind === "send" && event.partition === 0 && event.outcome === "ok" && event.invokedMs >= sinceMs))
      return true;
  }
  return false;
}

/** A leader dies with records that none of its followers has: nobody may have been told that they are safe. */
export const unheardLeaderFault: Fault = {
  name: "kill-unheard-leader",
  needs: "network",
  alone: true,
  async happen(scene) {
    const { rig, load } = scene;
    const { cluster, network } = rig;
    if (!network) throw new Error("This machine gives no network of its own");
    for (let attempt = 1; ; attempt += 1) {
      // Until its followers have come even a leader that will not wait for them acknowledges nothing.
      await acknowledges(load, 10_000);
      // Those that it finds behind when they come it leaves out, and then nobody else may lead.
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
      // As the next leader it would still have what nobody else has.
      await until(30_000, "No other node leads", async () => {
        const next = await firstLeader(scene);
        return others.includes(next) ? null : `node ${next} does`;
      });
      await cluster.startNode(leader);
      return `killed node ${leader}, the leader of partition 0, which only clients heard and which acknowledged ${alone ? "all the same" : "nothing more"}`;
    }
  },
};
