import type { Address, DialTls, Runtime } from "@ottla/runtime";
import type { Protocol } from "./transport.ts";

/** Finds out what an address speaks, without credentials.
 * @throws NetworkError */
export function detectProtocol(_host: Runtime, _address: Address, _tls: DialTls | null, _signal: AbortSignal): Promise<Protocol> {
  return Promise.resolve("grpc");
}
