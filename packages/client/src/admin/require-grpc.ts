import type { CallLimits, Cluster } from "../connection/cluster.ts";
import { notOnKafka } from "../kafka/unsupported.ts";

/** For methods whose first call has another name, or works on Kafka: the error should name what the program called.
 * @throws ProtocolError UNSUPPORTED_VERSION over the Kafka protocol */
export async function requireGrpc(cluster: Cluster, method: string, limits: CallLimits): Promise<void> {
  if ((await cluster.protocol(limits)) === "kafka") throw notOnKafka(method);
}
