import { ProtocolError } from "@ottla/protocol";

/** The error for something that only Ottla's own protocol offers.
 * @param what the option or method by its name, such as `deliverAt` */
export function needsExtensionsError(what: string): ProtocolError {
  return new ProtocolError(
    "UNSUPPORTED_VERSION",
    `Cannot use ${what} over the Kafka protocol: it needs an Ottla cluster and its gRPC listener (port 9093 by default)`,
    { notAppended: true },
  );
}
