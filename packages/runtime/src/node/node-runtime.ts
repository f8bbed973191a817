import type { Runtime } from "../host.ts";
import { nodeClock } from "./clock.ts";
import { nodeCodecs } from "./codecs/node-codecs.ts";
import { nodeDeriveKey } from "./hashing.ts";
import type { SocketFactory } from "./network/dialled-socket.ts";
import { GrpcNetwork } from "./network/grpc-network.ts";
import { nodeRandom } from "./random.ts";

/** The {@link Runtime} of this machine. Close its network when you no longer need it; the other parts hold no resources. */
export function nodeRuntime({ socketFactory }: { readonly socketFactory?: SocketFactory | undefined } = {}): Runtime {
  const network = new GrpcNetwork(undefined, socketFactory);
  return { clock: nodeClock, random: nodeRandom(), network, codecs: nodeCodecs(), deriveKey: nodeDeriveKey };
}
