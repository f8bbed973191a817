import type { SimulationOptions, SimulationReport } from "../report.ts";
import { SideRun } from "../side-run.ts";
import { consume, mirror, produce } from "./clients.ts";
import { catchUpFollower, catchUpFromLog, catchUpFromSnapshot, replicate } from "./nodes.ts";
import { Stage } from "./stage.ts";
import { readTiered } from "./tiered-read.ts";
import { drawTransfers, type Transfer, type TransferKind } from "./transfer.ts";

const runners: Record<TransferKind, (stage: Stage) => Promise<void>> = {
  produce,
  consume,
  replicate,
  follower: catchUpFollower,
  "controller-log": catchUpFromLog,
  "controller-snapshot": catchUpFromSnapshot,
  "tiered-read": readTiered,
  mirror,
};

/**
 * Runs the bulk transfers of a seed, each of which fills one slow link (N1 to N3 of docs/internals/invariants.md). They get clusters of
 * their own: the load of the other faults is too light to fill a link, and those faults would excuse any stall and any repeated byte.
 */
export async function simulateBulk(
  options: SimulationOptions,
  transfers: readonly Transfer[] = drawTransfers(options),
): Promise<SimulationReport> {
  const run = new SideRun(options.seed, options.listen === true ? "lines" : "hash");
  const stages = transfers.map((transfer) => new Stage(run, transfer));
  let during = "";
  await run.run(
    async () => {
      for (const stage of stages) {
        during = `the transfer ${JSON.stringify(stage.transfer)}`;
        run.trace.note(`${during} begins`);
        await runners[stage.transfer.kind](stage);
      }
    },
    () => `in ${during}; --bulk runs only those`,
  );
  return run.report(options, {
    acknowledged: stages.reduce((sum, { counts }) => sum + counts.acknowledged, 0),
    read: stages.reduce((sum, { counts }) => sum + counts.read, 0),
    figures: stages.flatMap(({ timings }) => timings),
  });
}
