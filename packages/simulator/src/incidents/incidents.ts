import type { SimulationOptions, SimulationReport } from "../report.ts";
import { jumpClocks } from "./clock-jump.ts";
import { cloneCluster } from "./clone.ts";
import { drawIncidents, type IncidentKind } from "./incident-scenario.ts";
import { loseObjects } from "./lost-objects.ts";
import { loseReplicas } from "./lost-replicas.ts";
import { moveStore } from "./moved-store.ts";
import { restoreAndContinue } from "./restore.ts";
import { Site } from "./site.ts";
import type { Stage } from "./stage.ts";
import { Workload } from "./workload.ts";
import { World } from "./world.ts";

const incidents: Record<IncidentKind, (stage: Stage) => Promise<void>> = {
  "lost objects": loseObjects,
  "moved store": moveStore,
  clone: cloneCluster,
  "clock jump": jumpClocks,
  "lost replicas": loseReplicas,
  restore: restoreAndContinue,
};

/**
 * Runs the incidents of a seed: accidents and operators' mistakes that threaten the object store (B13 to B18 of
 * docs/internals/invariants.md). They get a small cluster of their own, because they break what the checks of the other faults rely on:
 * that there is one history, and that committed records and stored objects stay.
 */
export async function simulateIncidents(options: SimulationOptions): Promise<SimulationReport> {
  const world = new World(drawIncidents(options.seed), options.listen === true ? "lines" : "hash");
  const { trace, scenario } = world;
  const workload = new Workload(world);
  const stage: Stage = { world, workload, site: new Site(world, "the cluster", world.newStore(), workload.observer) };
  let during = "the start";
  await world.run(
    async () => {
      trace.note(`incidents: ${JSON.stringify(scenario)}`);
      await stage.site.start();
      await workload.createTopics(stage.site);
      await workload.write(stage.site);
      for (const kind of scenario.incidents) {
        during = `the incident "${kind}"`;
        trace.note(`${during} begins`);
        await workload.write(stage.site);
        await incidents[kind](stage);
      }
    },
    () => `in ${during}; --incidents runs only those`,
  );
  return world.report(options, { acknowledged: workload.written, read: workload.read, figures: [] });
}
