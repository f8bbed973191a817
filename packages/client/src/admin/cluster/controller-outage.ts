import type { ClusterNode, ClusterSummary, ControllerOutage } from "./api.ts";

/**
 * The result of sending DescribeQuorum to one broker, which forwards the request to the controllers.
 * - "in-contact": the controllers have responded.
 * - "lost": the broker reports that it has lost contact with the controllers.
 * - "waiting": the broker is running, but the request has failed for another reason, such as a timeout.
 * - "not-answering": the broker itself does not respond.
 */
export type BrokerContact = "in-contact" | "lost" | "waiting" | "not-answering";

const EFFECTS =
  "Until there is an active controller, no partition gets a new leader, no offset is committed, and topics, groups and transactions cannot change.";
const LAST_RESORT =
  'Only if the disks of a majority of the controllers are gone for good, follow "Recover the controller quorum" in the manual (docs/operations/recover-quorum.md). That procedure can lose data.';

/**
 * Explains why a broker has lost contact with the controllers.
 * @param contacts has an entry for each broker that is not fenced
 * @returns null if no broker reports lost contact any more
 */
export function diagnoseOutage(nodes: readonly ClusterNode[], contacts: ReadonlyMap<number, BrokerContact>): ControllerOutage | null {
  const idsWith = (...wanted: BrokerContact[]): number[] => [...contacts].flatMap(([nodeId, is]) => (wanted.includes(is) ? [nodeId] : []));
  const lost = idsWith("lost");
  if (lost.length === 0) return null;
  const answering = idsWith("in-contact", "lost", "waiting");
  const found = { answering, notAnswering: idsWith("not-answering") };
  const lostContact = `${nodeList(lost)} ${lost.length === 1 ? "has" : "have"} lost contact with the controllers`;

  const inContact = nodes.find(({ nodeId }) => contacts.get(nodeId) === "in-contact");
  if (inContact !== undefined)
    return {
      ...found,
      cause: "cut-off",
      reason: lostContact,
      explanation: `The controllers are working, and node ${inContact.nodeId} has contact with them.`,
      nextSteps: [
        `For a current view, ask node ${inContact.nodeId}: run the command with -b ${inContact.host}:${inContact.port}.`,
        `Check the log of ${nodeList(lost)}, and the network between the nodes.`,
      ],
    };

  const voters = nodes.filter(({ voter }) => voter).map(({ nodeId }) => nodeId);
  const majority = Math.floor(voters.length / 2) + 1;
  const missing = nodes.filter(({ nodeId, broker }) => broker && !answering.includes(nodeId)).map(({ nodeId }) => nodeId);
  const missingVoters = voters.filter((nodeId) => missing.includes(nodeId));
  if (voters.length > 0 && voters.length - missingVoters.length < majority)
    return {
      ...found,
      cause: "no-majority",
      reason: "the controllers have lost their majority",
      explanation: `The cluster needs ${majority} of its ${voters.length} controllers, but ${areDown(missingVoters)}. ${EFFECTS}`,
      nextSteps: [startStep(missingVoters), LAST_RESORT],
    };

  const answeringVoters = voters.filter((nodeId) => answering.includes(nodeId));
  if (answeringVoters.length >= majority)
    return {
      ...found,
      cause: "no-leader",
      reason: "the controllers have not elected an active controller",
      explanation: `A majority of the controllers is running (${nodeList(answeringVoters)}), so an election may be under way. ${EFFECTS}`,
      nextSteps: [
        `Run the command again in a few seconds. If nothing has changed, check the logs of ${nodeList(answeringVoters)}, and the network between them.`,
        ...(missingVoters.length > 0 ? [startStep(missingVoters)] : []),
      ],
    };

  // Over Kafka's protocol, the client learns which nodes are controllers only while there is an active controller. So `voters` may be
  // empty, and then any missing broker could be a controller.
  const suspects = voters.length > 0 ? voters.filter((nodeId) => !answering.includes(nodeId)) : missing;
  return {
    ...found,
    cause: "unknown",
    reason: lostContact,
    explanation: `The controllers have probably lost their majority${missing.length > 0 ? `, and ${areDown(missing)}` : ""}. ${EFFECTS}`,
    nextSteps: [
      voters.length > 0
        ? `Check the controllers on ${nodeList(suspects)}, and start those that are down, with their data directories. ${majority} of the ${voters.length} controllers must run and reach each other.`
        : `Start ${suspects.length > 0 ? `${nodeList(suspects)} and any other controller` : "every controller"} that is down, with the same data directories. A majority of the controllers must run and reach each other.`,
      LAST_RESORT,
    ],
  };
}

/**
 * Returns the fields that replace a health summary's verdict during an outage, because that verdict rests on outdated metadata. The summary
 * keeps its counts, because programs read them.
 */
export function outageVerdict(
  outage: ControllerOutage,
): Pick<ClusterSummary, "verdict" | "healthy" | "headline" | "troubles" | "underWay" | "controllerOutage"> {
  return { verdict: "unhealthy", healthy: false, headline: "Unhealthy", troubles: [outage.reason], underWay: [], controllerOutage: outage };
}

function startStep(nodeIds: readonly number[]): string {
  return `Start ${nodeList(nodeIds)} again with the same data ${nodeIds.length === 1 ? "directory" : "directories"}. The cluster recovers by itself once a majority of the controllers runs. If a node is already running, check its log and its network, and ask that node too: the network may be split, with a working majority on the other side.`;
}

function areDown(nodeIds: readonly number[]): string {
  return `${nodeList(nodeIds)} ${nodeIds.length === 1 ? "is" : "are"} down or unreachable`;
}

function nodeList(nodeIds: readonly number[]): string {
  return `${nodeIds.length === 1 ? "node" : "nodes"} ${nodeIds.join(", ")}`;
}
