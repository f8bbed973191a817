import { ProtocolError } from "@ottla/protocol";
import type { Admin } from "../admin.ts";
import { type CallOptions, withMaxSilence } from "../call-options.ts";
import type { ClusterDescription, ControllerOutage } from "./api.ts";
import { type BrokerContact, diagnoseOutage } from "./controller-outage.ts";

/** A broker that is silent for this long counts as not answering. The client adds a few round trips to this time, for distant brokers. */
const PROBE_SILENCE_MS = 3_000;

/**
 * Checks whether the broker that the client uses has lost contact with the controllers, and if so, asks every broker in order to find out
 * why. Contact counts as lost only if the broker responds with NOT_CONTROLLER, and never because of a timeout. A broker sends that error
 * only after the controllers have been silent for longer than an election takes, with an allowance for slow links. Apache Kafka's brokers
 * never report lost contact.
 * @param known the description of the cluster, if the caller has it already
 * @returns null if there is no outage, or if the check fails, for example because the user may not describe the cluster
 */
export async function findControllerOutage(
  admin: Admin,
  options: CallOptions,
  known?: ClusterDescription,
): Promise<ControllerOutage | null> {
  const limits = withMaxSilence(options, PROBE_SILENCE_MS);
  if ((await contactOf(admin, limits)) !== "lost") return null;
  const cluster = known ?? (await admin.describeCluster(limits).catch((error: unknown) => nullIfFailedCall(error, options)));
  if (cluster === null) return null;
  const probes = cluster.nodes
    .filter(({ broker, fenced }) => broker && !fenced)
    .map(async ({ nodeId }): Promise<[number, BrokerContact]> => {
      const atBroker = { ...limits, atBroker: nodeId };
      // A broker forwards a request for the quorum to the controllers, so a timeout does not show that the broker is down. We therefore
      // also send `describeCluster`, which the broker answers by itself.
      const [contact, described] = await Promise.all([
        contactOf(admin, atBroker),
        admin.describeCluster({ ...atBroker, once: true }).catch((error: unknown) => nullIfFailedCall(error, options)),
      ]);
      return [nodeId, contact === "waiting" && described === null ? "not-answering" : contact];
    });
  return diagnoseOutage(cluster.nodes, new Map(await Promise.all(probes)));
}

async function contactOf(admin: Admin, options: CallOptions): Promise<BrokerContact> {
  try {
    await admin.describeQuorum({ ...options, once: true });
    return "in-contact";
  } catch (error) {
    nullIfFailedCall(error, options);
    return error instanceof ProtocolError && error.error === "NOT_CONTROLLER" ? "lost" : "waiting";
  }
}

function nullIfFailedCall(error: unknown, { signal }: CallOptions): null {
  signal?.throwIfAborted();
  if (!(error instanceof ProtocolError)) throw error;
  return null;
}
