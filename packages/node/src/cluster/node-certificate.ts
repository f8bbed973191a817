import { type PeerCertificate, sessionRejection } from "@ottla/host";
import { services } from "@ottla/protocol";

/**
 * A subject alternative name in the certificate of a node that is only a broker. A node whose certificate lacks it may be a controller too.
 */
const BROKER_ONLY = "URI:urn:ottla:role:broker";

/**
 * Says why a certificate does not belong to the node that a peer claims to be. The same authority also signs certificates of clients, which
 * belong to no node.
 * @param asController whether the peer does something that only controllers do
 * @returns the reason, worded to end an error message; null if the certificate is valid for that node
 */
export function certificateProblem(certificate: PeerCertificate | null, nodeId: number, asController: boolean): string | null {
  if (certificate === null) return "it presents no certificate";
  const { subject, alternativeNames } = certificate;
  const name = `URI:urn:ottla:node:${nodeId}`;
  if (!alternativeNames.includes(name)) {
    const names = alternativeNames.filter((each) => each.startsWith("URI:urn:ottla:node:"));
    const owner = names.length === 0 ? "no node" : names.join(", ").replaceAll("URI:urn:ottla:node:", "node ");
    return `its certificate (${subject}) belongs to ${owner}; it needs the subject alternative name ${name}, which \`ottla cert\` adds`;
  }
  if (!asController || !alternativeNames.includes(BROKER_ONLY)) return null;
  return `its certificate (${subject}) belongs to a broker, but a controller's certificate is required; ottla cert create --node creates one for both roles`;
}

/** Checks the certificate of a node that has dialled this one.
 * @param service the service that the peer has dialled
 * @throws NetworkError that refuses the session */
export function checkNodeCertificate(certificate: PeerCertificate | null, nodeId: number, service: string): void {
  // Only controllers dial the Raft service. Any other service may be dialled by a broker.
  const why = certificateProblem(certificate, nodeId, service === services.raft);
  if (why === null) return;
  throw sessionRejection("CLUSTER_AUTHORIZATION_FAILED", `The peer claims to be node ${nodeId}, but ${why}`);
}
