import { DiskSpace, isRunningOut, LEVEL_WITH_RELIEF, planRelief, type Site, sitesOf } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import { metadataVersionOf } from "../cluster/metadata-version.ts";
import type { Environment } from "../commands/context.ts";
import { startReassignment, writeMoveEvents } from "../partitions/reassign-partitions.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import { DEFAULT_RATE, movesInProgress, runningBalance } from "./progress.ts";
import { withVacated } from "./vacated.ts";

/**
 * How long a disk must have been running out while another has room, with no replica moving off it, before replicas move. That outlasts a
 * temporary file, and the time in which brokers measure their disks again. Until they have, those that share a disk seem to have different
 * disks.
 */
const RUNNING_OUT_FOR_MS = 10_000;
/** How many replicas move off one disk at the same time. */
const MAX_MOVING = 100;

/** Moves replicas away from disks that are running out. The moves are those of a balance, but need none to be running. */
export class Relief {
  readonly #environment: Environment;
  readonly #runningOutSinceMs = new Map<number, number>();

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  clear(): void {
    this.#runningOutSinceMs.clear();
  }

  /** @param isSettled whether a broker has been live for long enough to get replicas
   * @returns whether a disk may yet be relieved, in which case a balance must leave the room on the other disks free */
  step(entry: PendingEntry, nowMs: number, isSettled: (nodeId: number) => boolean): boolean {
    const { state } = entry;
    const { config, disks } = this.#environment;
    const automatic = runningBalance(state)?.automatic ?? true;
    if (metadataVersionOf(state) < LEVEL_WITH_RELIEF) return false;
    // A move to a broker that is down frees nothing for now.
    const advancing = movesInProgress(state).filter(({ adding }) => adding.every((nodeId) => state.brokers.isActive(nodeId)));
    const sites = sitesOf(state.brokers.values());
    const space = new DiskSpace(disks.byBroker, state.partitions.reassigning);
    let isPending = false;
    for (const site of sites) {
      const { nodeId } = site;
      const broker = state.brokers.get(nodeId);
      const disk = disks.byBroker.get(nodeId);
      if (broker?.reliefCancelled && disk && !isRunningOut(disk))
        entry.write({ case: "broker", value: { ...broker, reliefCancelled: undefined } });
      const isAllowed = !broker?.reliefCancelled && (config.autoBalanceEnable || !automatic);
      const isMoving = advancing.some(({ removing }) => removing.includes(nodeId));
      const hasTarget = sites.some((to) => space.canRelieve({ from: nodeId, to: to.nodeId }, 0));
      if (!isAllowed || isMoving || !hasTarget || !state.brokers.isActive(nodeId)) this.#runningOutSinceMs.delete(nodeId);
      else if (nowMs < this.#runningOutSinceMs.getOrInsert(nodeId, nowMs) + RUNNING_OUT_FOR_MS) isPending = true;
      else this.#startMoves(entry, site, { sites, automatic, isSettled });
    }
    return isPending;
  }

  #startMoves(entry: PendingEntry, from: Site, o: { sites: Site[]; automatic: boolean; isSettled(nodeId: number): boolean }): void {
    const { state } = entry;
    const environment = this.#environment;
    const disks = environment.disks.byBroker;
    const moves = planRelief(from, {
      sites: o.sites,
      space: new DiskSpace(disks, state.partitions.reassigning),
      automatic: o.automatic,
      maxMoves: MAX_MOVING,
      partitionsOn: (nodeId) => state.partitions.onBroker(nodeId),
      isReady: (nodeId) => state.brokers.isActive(nodeId) && o.isSettled(nodeId) && !environment.lastResortLeaders.has(nodeId),
      hasDamage: (nodeId) => disks.get(nodeId)?.hasDamage === true,
    });
    if (moves.length === 0) return;
    this.#runningOutSinceMs.delete(from.nodeId);
    const rate = runningBalance(state)?.rate ?? DEFAULT_RATE;
    const changes = moves.flatMap(
      ({ partition: { record }, to }) =>
        startReassignment(entry, environment, withVacated(state, record, from.nodeId), to, rate, pb.PlacedBy.BALANCE) ?? [],
    );
    writeMoveEvents(entry, changes, `the disk of broker ${from.nodeId} is running out`);
  }
}
