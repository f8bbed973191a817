import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@ottla/host";
import type { AnswerFault } from "../brokers/answer-faults.ts";
import type { BrokerCluster } from "../brokers/broker-cluster.ts";
import { type PlannedFault, plannedFaults } from "./planned-faults.ts";
import { removeMember } from "./remove-member.ts";

export interface ChaosOptions {
  readonly seed: number;
  readonly signal: AbortSignal;
  /** Called with a description of each fault. */
  report(text: string): void;
}

/** Injects faults until the signal aborts: brokers die and come back, answers are late or lost, members are removed from their groups. The seed decides which
 * faults come and when.
 * @returns the number of faults injected */
export async function runFaults(cluster: BrokerCluster, { seed, signal, report }: ChaosOptions): Promise<number> {
  let count = 0;
  for (const fault of plannedFaults(seed, cluster.brokers.length)) {
    await delay(fault.afterMs, undefined, { signal }).catch(() => {});
    if (signal.aborted) break;
    const done = await inject(cluster, fault, signal, report).catch((error: unknown) =>
      report(`a fault could not be injected: ${messageOf(error)}`),
    );
    if (done !== undefined) count++;
  }
  await Promise.all(cluster.brokers.map((broker) => broker.heal()));
  return count;
}

/** Returns true if the fault was injected; undefined if there was no group member to apply it to. */
async function inject(
  cluster: BrokerCluster,
  fault: PlannedFault,
  signal: AbortSignal,
  report: (text: string) => void,
): Promise<true | undefined> {
  switch (fault.kind) {
    // Both kinds disturb the next request of one API. For "share-answer" it is an API of share groups.
    case "answer":
    case "share-answer":
      if (fault.kind === "share-answer" && !(await hasShareGroupMembers(cluster))) return undefined;
      cluster.faults.add({ api: fault.api, fault: fault.fault, times: 1, topic: null, clientId: null });
      report(`the next ${fault.api} ${describeFault(fault.fault)}`);
      return true;
    case "remove-member": {
      // `draw` is the random number that chooses the member. The result describes the removal.
      const removed = await removeMember(cluster, fault.draw);
      if (removed === null) return undefined;
      report(removed);
      return true;
    }
    case "kill":
    case "freeze": {
      const broker = cluster.broker(fault.nodeId);
      report(`broker ${fault.nodeId} ${fault.kind === "kill" ? "dies" : "hangs"} for ${fault.forMs} ms`);
      if (fault.kind === "kill") await broker.kill();
      else broker.freeze();
      await delay(fault.forMs, undefined, { signal }).catch(() => {});
      if (fault.kind === "kill") await broker.start();
      else broker.thaw();
      return true;
    }
  }
}

async function hasShareGroupMembers({ ottla }: BrokerCluster): Promise<boolean> {
  return (await ottla.admin().listGroups()).some(({ type, members }) => type === "share" && members > 0);
}

function describeFault(fault: AnswerFault): string {
  switch (fault.kind) {
    case "error":
      return `is refused with ${fault.error}`;
    case "late":
      return `is answered ${fault.ms} ms late`;
    case "never":
      return "is never answered";
    case "lost-request":
      return "is lost with its connection";
    case "lost-answer":
      return "is carried out, and its answer is lost with the connection";
  }
}
