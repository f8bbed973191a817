import { setTimeout as delay } from "node:timers/promises";
import type { LastCall } from "../../rigs/faulty/shim.ts";
import type { Fault, Scene } from "./fault.ts";

interface Point extends Pick<LastCall, "call" | "path"> {
  readonly what: string;
  /** The last of those calls that a node comes to within seconds. */
  readonly latest: number;
}

const points: readonly [Point, ...Point[]] = [
  { what: "write of records", call: "write", path: ".log", latest: 300 },
  { what: "sync of records", call: "sync", path: ".log", latest: 100 },
  { what: "write of a mark", call: "write", path: "marks.slots", latest: 100 },
  { what: "write of what is known of the logs", call: "write", path: "states.journal", latest: 3 },
  { what: "write of the controllers' log", call: "write", path: "/controller/raft/", latest: 100 },
  { what: "sync of the controllers' log", call: "sync", path: "/controller/raft/", latest: 100 },
  { what: "write of a vote", call: "write", path: "/controller/vote", latest: 1 },
  { what: "sync of a vote", call: "sync", path: "/controller/vote", latest: 1 },
  { what: "write of a checkpoint", call: "write", path: "/controller/checkpoint-", latest: 5 },
  { what: "sync of a checkpoint", call: "sync", path: "/controller/checkpoint-", latest: 2 },
  { what: "rename", call: "rename", path: "", latest: 2 },
  { what: "send", call: "send", path: "", latest: 500 },
];
const waitMs = 10_000;

/** @returns whether the node came to the point */
async function diesAt(scene: Scene, lastCall: LastCall, starting: boolean): Promise<boolean> {
  const { victim, rig, load } = scene;
  const { cluster, shim } = rig;
  if (!shim) throw new Error("This machine has no compiler for the shim");
  await load.someInFlight();
  if (starting) await cluster.killNode(victim);
  await shim.set(victim, { lastCall });
  try {
    // A node that dies before it is ready was never there for the cluster of processes.
    if (starting) await cluster.startNode(victim).catch(() => {});
    if (!cluster.isRunning(victim)) return true;
    const ended = await Promise.race([cluster.node(victim).exited, delay(waitMs, null, { ref: false })]);
    await cluster.killNode(victim);
    return ended !== null;
  } finally {
    await shim.set(victim);
  }
}

/** Killed where it hurts: in the middle of what must happen as a whole, or in an order. */
export const pointFaults: readonly Fault[] = [
  {
    name: "kill-at-point",
    needs: "shim",
    async happen(scene) {
      const { victim, rig, random } = scene;
      const { what, latest, ...at } = points[random(points.length)] ?? points[0];
      const drawn = random(3);
      // A sync or a rename has no half.
      const half = at.call === "write" || at.call === "send" ? "half-way through" : "after";
      const when = drawn === 0 ? "before" : drawn === 1 ? half : "after";
      const nth = 1 + random(latest);
      const starting = random(2) === 0;
      const reached = await diesAt(scene, { ...at, when, nth }, starting);
      await rig.cluster.startNode(victim);
      const where = `${when} ${what} ${nth}${starting ? " since its start" : ""}`;
      return reached ? `node ${victim} died ${where}` : `node ${victim} was killed, as it did not come to the point ${where}`;
    },
  },
];
