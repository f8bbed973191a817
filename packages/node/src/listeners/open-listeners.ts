import { type Address, type Listener, type ListenOptions, type Network, type Service, messageOf } from "@ottla/host";
import { inOpeningOrder } from "./addresses.ts";

/** Opens a listener at each address of a setting. If one fails, those already open are closed.
 * @param setting the name of the setting, for the error message
 * @param services the request handlers that each listener serves
 * @throws Error naming the address and the setting: the address is in use, or is not local */
export async function openListeners(
  network: Network,
  setting: string,
  addresses: readonly Address[],
  services: readonly Service[],
  limits: ListenOptions,
): Promise<Listener[]> {
  const opened: Listener[] = [];
  // IPv6 addresses are opened first. The result keeps the order of `addresses`.
  for (const [index, at] of inOpeningOrder(addresses)) {
    try {
      opened[index] = await network.listen(at, services, limits);
    } catch (error) {
      const graceMs = 0;
      await Promise.all(opened.map((listener) => listener.close(graceMs)));
      throw cannotListen(error, setting);
    }
  }
  return opened;
}

/** Wraps the error of a listener that failed to open, and names the setting that holds its address. */
export function cannotListen(error: unknown, setting: string): Error {
  return new Error(`${messageOf(error)}; set ${setting} to another address`, { cause: error });
}
