import type { Runtime } from "../host.ts";
import { nodeClock } from "./clock.ts";
import { nodeCodecs } from "./codecs/node-codecs.ts";
import { nodeDeriveKey } from "./hashing.ts";
import { GrpcNetwork } from "./network/grpc-network.ts";
import { nodeRandom } from "./random.ts";

/** The {@link Runtime} of this machine. Close its network when you no longer need it; the other parts hold no resources. */
export function nodeRuntime(): Runtime {
  return { clock: nodeClock, random: nodeRandom(), network: new GrpcNetwork(), codecs: nodeCodecs(), deriveKey: nodeDeriveKey };
}
