import type { Network } from "@ottla/runtime";

/**
 * Whether a network that the program has passed in can detect the protocol. It cannot without `dialFramed`, nor if the program has replaced
 * only `dial`, for example to redirect addresses: the detection would bypass that.
 */
export function canDetectProtocol(network: Network): boolean {
  if (network.dialFramed === undefined) return false;
  for (let owner: object | null = network; owner !== null; owner = Reflect.getPrototypeOf(owner)) {
    if (Object.hasOwn(owner, "dialFramed")) return true;
    if (Object.hasOwn(owner, "dial")) return false;
  }
  return true;
}
