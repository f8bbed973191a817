import { setTimeout as delay } from "node:timers/promises";
import { seeded } from "../../support/seeded.ts";
import { Detour } from "../../rigs/faulty/detour.ts";
import type { Fault, Scene } from "./fault.ts";

/** @param latestMs each piece takes between the two */
function detourOf({ rig, victim, random }: Scene, leastMs: number, latestMs: number): Promise<Detour> {
  if (!rig.network) throw new Error("This machine gives no network of its own");
  const others = rig.cluster.nodeIds.filter((nodeId) => nodeId !== victim);
  // How many pieces there are is up to the nodes, and must not change what is drawn after them.
  const drawn = seeded(random(1 << 30));
  return Detour.around(rig.network, victim, others, () => leastMs + drawn(latestMs - leastMs + 1));
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** Faults that lose no message between nodes. The messages arrive late, or on a connection that one of the two nodes has closed. */
export const lateFaults: readonly Fault[] = [
  {
    name: "delay",
    needs: "network",
    async happen(scene) {
      const { victim, random } = scene;
      // Above some seconds both ends take the other for silent, and dial anew for as long as it lasts.
      const leastMs = random(random(2) === 0 ? 200 : 4_000);
      const latestMs = leastMs + random(1_000);
      const ms = 2_000 + random(10_000);
      await using _detour = await detourOf(scene, leastMs, latestMs);
      await delay(ms);
      return `links of node ${victim} took ${leastMs} to ${latestMs} ms for ${seconds(ms)}`;
    },
  },
  {
    name: "late-delivery",
    needs: "network",
    async happen(scene) {
      const { victim, random } = scene;
      await using detour = await detourOf(scene, 0, 0);
      const times = 3 + random(4);
      let lateBytes = 0;
      for (let time = 0; time < times; time += 1) {
        await delay(500 + random(1_000));
        const flow = detour.stall();
        await delay(random(500));
        detour.tearOff(random(2) === 0 ? "dialled" : "accepted");
        await delay(random(2_000));
        lateBytes += flow();
      }
      return `links of node ${victim} stalled ${times} times and broke at one end, whose ${lateBytes} bytes reached the other after it had dialled anew`;
    },
  },
  {
    name: "reset-link",
    needs: "network",
    async happen(scene) {
      const { victim, random } = scene;
      await using detour = await detourOf(scene, 0, random(50));
      const times = 5 + random(20);
      for (let time = 0; time < times; time += 1) {
        await delay(20 + random(800));
        detour.reset();
      }
      return `links of node ${victim} reset ${times} times with what was on its way`;
    },
  },
];
