import { type ClusterHealth, Ottla } from "@ottla/client";
import { type Host, type Network, silentLogger } from "@ottla/host";

/** Gets the verdict of `ottla cluster status` from inside a node.
 * @param network connects to the brokers by their ids, so the bootstrap address is never dialled. This function closes it */
export async function judgeCluster(host: Host, network: Network, signal: AbortSignal): Promise<ClusterHealth> {
  const ottla = new Ottla({ bootstrap: "localhost:9093", clientId: "metrics", host: { ...host, network }, logger: silentLogger });
  try {
    return await ottla.admin().describeHealth({ signal });
  } finally {
    await ottla.close();
    await network.close();
  }
}
