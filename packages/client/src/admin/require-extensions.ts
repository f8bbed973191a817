import type { CallLimits, Cluster } from "../connection/cluster.ts";
import { needsExtensionsError } from "../transport/unsupported.ts";

/** For methods whose first call has another name, or works on Kafka: the error should name what the program called.
 * @throws ProtocolError UNSUPPORTED_VERSION over the Kafka protocol */
export async function requireExtensions(cluster: Cluster, method: string, limits: CallLimits): Promise<void> {
  // A native call reaches a Kafka listener of Ottla too, and fails by itself on any other.
  if (!limits.native && !(await cluster.detectTraits(limits)).hasExtensions) throw needsExtensionsError(method);
}
