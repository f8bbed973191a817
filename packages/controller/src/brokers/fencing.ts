import { assert, type pb } from "@ottla/protocol";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { Environment, Context } from "../commands/context.ts";
import { electWhereLeaderless, removeFromIsr } from "../partitions/elections.ts";
import { partitionsText, writeLeaderEvents } from "../partitions/leader-events.ts";
import { writeEvent } from "../cluster/events.ts";

/** Fences a broker: its partitions get other leaders and it leaves their in-sync replicas.
 * @param why completes the event "Broker 1 is fenced: …"
 * @returns false when the broker is already fenced or has another epoch by now */
export function fence(entry: PendingEntry, environment: Environment, nodeId: number, brokerEpoch: number, why: string): boolean {
  const broker = entry.state.brokers.get(nodeId);
  if (!broker || broker.brokerEpoch !== brokerEpoch || broker.fenced) return false;
  entry.write({ case: "broker", value: { ...broker, fenced: true } });
  const changes = removeFromIsr(entry, environment, nodeId);
  writeEvent(entry, "fenced", { nodeId }, `Broker ${nodeId} is fenced: ${why}${partitionsText(changes, nodeId)}`);
  writeLeaderEvents(entry, changes, `broker ${nodeId} is fenced`);
  return true;
}

/** Fences brokers in one step, so that each stays eligible as leader wherever it was in sync.
 * @returns their node ids, without the brokers that are already fenced or have another epoch by now */
export function fenceTogether(entry: PendingEntry, environment: Environment, brokers: readonly pb.BrokerRecord[]): number[] {
  const fenced: number[] = [];
  for (const { nodeId, brokerEpoch } of brokers) {
    const broker = entry.state.brokers.get(nodeId);
    if (broker?.brokerEpoch !== brokerEpoch || broker.fenced) continue;
    entry.write({ case: "broker", value: { ...broker, fenced: true } });
    writeEvent(entry, "fenced", { nodeId }, `Broker ${nodeId} is fenced: all brokers have stopped or lost contact at the same time`);
    fenced.push(nodeId);
  }
  const changes = fenced.flatMap((nodeId) => removeFromIsr(entry, environment, nodeId));
  writeLeaderEvents(entry, changes, "all brokers are fenced");
  return fenced;
}

/** Unfences a broker, and elects leaders for its leaderless partitions where that is now possible.
 * @returns false when the broker is not fenced, is shutting down or has another epoch by now */
export function unfence(entry: PendingEntry, environment: Environment, nodeId: number, brokerEpoch: number): boolean {
  const broker = entry.state.brokers.get(nodeId);
  if (!broker || broker.brokerEpoch !== brokerEpoch || !broker.fenced || broker.shuttingDown) return false;
  const live = { ...broker, fenced: false };
  entry.write({ case: "broker", value: live });
  writeEvent(entry, "unfenced", { nodeId }, `Broker ${nodeId} is live, in broker epoch ${brokerEpoch}`);
  const elections = electWhereLeaderless(entry, environment, live);
  writeLeaderEvents(entry, elections, `broker ${nodeId} is live`);
  return true;
}

/** Handles a broker's controlled shutdown: its partitions get other leaders, and it leaves their in-sync replicas. */
export function shutDownBroker(context: Context): pb.ShutdownReply {
  const { entry, nodeId } = context;
  const broker = entry.state.brokers.get(nodeId);
  assert(broker !== undefined, `broker ${nodeId} shuts down without being registered`);
  if (broker.shuttingDown) return {};
  entry.write({ case: "broker", value: { ...broker, shuttingDown: true, fenced: true } });
  const changes = removeFromIsr(entry, context, nodeId);
  writeEvent(entry, "shutdown", { nodeId }, `Broker ${nodeId} shuts down${partitionsText(changes, nodeId)}`);
  writeLeaderEvents(entry, changes, `broker ${nodeId} shuts down`);
  return {};
}
