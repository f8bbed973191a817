import { setTimeout as delay } from "node:timers/promises";
import type { Fault, Scene } from "./fault.ts";

async function killAndStart({ rig: { cluster }, random, load, beside }: Scene, nodeId: number): Promise<void> {
  // What goes on beside it has to have begun.
  if (beside) await delay(500 + random(1_500));
  await load.someInFlight();
  await cluster.killNode(nodeId);
  await delay(random(3_000));
  await cluster.startNode(nodeId);
}

/** Of partition 0. */
export async function firstLeader({ ottla, load, victim }: Scene): Promise<number> {
  const [topic] = await ottla.admin().describeTopics([load.topic]);
  return topic?.partitions[0]?.leader ?? victim;
}

async function freeze({ rig: { cluster }, victim }: Scene, ms: number): Promise<string> {
  const node = cluster.node(victim);
  node.freeze();
  await delay(ms);
  node.thaw();
  return `froze node ${victim} for ${(ms / 1000).toFixed(1)} s`;
}

export const processFaults: readonly Fault[] = [
  {
    name: "kill",
    async happen(scene) {
      await killAndStart(scene, scene.victim);
      return `killed node ${scene.victim}`;
    },
  },
  {
    name: "kill-leader",
    aim: firstLeader,
    async happen(scene) {
      await killAndStart(scene, scene.victim);
      return `killed node ${scene.victim}, ${scene.beside ? "if it was free the" : "the"} leader of partition 0`;
    },
  },
  {
    name: "kill-controller",
    async aim({ ottla }) {
      return (await ottla.admin().describeCluster()).controllerId;
    },
    async happen(scene) {
      await killAndStart(scene, scene.victim);
      return `killed node ${scene.victim}, ${scene.beside ? "if it was free the" : "the"} leader of the controllers`;
    },
  },
  {
    name: "freeze",
    happen: (scene) => freeze(scene, 500 + scene.random(9_500)),
  },
  {
    name: "freeze-long",
    happen: (scene) => freeze(scene, 60_000),
  },
  {
    name: "kill-majority",
    alone: true,
    async happen({ rig: { cluster }, random, load, ottla, victim, other }) {
      const killed = [victim, other];
      await load.someInFlight();
      await Promise.all(killed.map((nodeId) => cluster.killNode(nodeId)));
      const topic = `no-majority-${random(1_000_000)}`;
      const refused = await ottla
        .admin()
        .createTopic({ name: topic, partitions: 1, replicationFactor: 1 }, { timeoutMs: 2_000 })
        .then(
          () => false,
          () => true,
        );
      await delay(random(5_000));
      await Promise.all(killed.map((nodeId) => cluster.startNode(nodeId)));
      if (!refused) throw new Error(`Topic ${topic} was created by one controller of three`);
      return `killed nodes ${killed.join(" and ")} at once, the third could change nothing`;
    },
  },
  {
    name: "kill-all",
    alone: true,
    async happen({ rig: { cluster }, random, load }) {
      await load.someInFlight();
      await Promise.all(cluster.nodeIds.map((nodeId) => cluster.killNode(nodeId)));
      await delay(random(1_000));
      await Promise.all(cluster.nodeIds.map((nodeId) => cluster.startNode(nodeId)));
      return "killed all nodes at once";
    },
  },
];
