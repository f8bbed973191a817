/** A broker with the addresses that it advertises. */
export interface AdvertisedBroker {
  readonly nodeId: number;
  /** Where clients reach it (grpc.advertised.listeners). */
  readonly address: string;
  readonly fenced: boolean;
  readonly listeners: readonly AdvertisedListener[];
}

export interface AdvertisedListener {
  /** GRPC, NODE, HTTP, or the name of a listener for Kafka's clients. */
  readonly name: string;
  readonly address: string;
}

/** One line of the result of `ottla cluster check`. */
export interface CheckedAddress {
  readonly address: string;
  /** Describes the listener at the address, such as "broker 1". */
  readonly what: string;
  /** Null if the address responds correctly. */
  readonly problem: string | null;
  readonly fix: string | null;
}

/** The fix that `ottla cluster check` suggests for a bootstrap address that it could not use. */
export function bootstrapAdvice(problem: unknown): string {
  const error = problem instanceof Error && "error" in problem ? problem.error : null;
  if (error === "SSL_HANDSHAKE_FAILED")
    return "pass the TLS flags that this listener requires (--tls-ca, --tls-cert), or none if it does not use TLS";
  if (error === "SASL_AUTHENTICATION_FAILED") return "give a user and the right password (--user, --password-file)";
  return error === "UNSUPPORTED_ENDPOINT_TYPE" || error === "UNSUPPORTED_PROTOCOL"
    ? "name the node's listener for clients instead (grpc.listeners, 9093 by default)"
    : "remove it from --bootstrap (OTTLA_BOOTSTRAP), or start the node there";
}

/** The fix to suggest for a broker that does not respond at the address that it advertises.
 * @param bootstrapAddress the address through which the cluster was reached
 * @param prefix the prefix of the settings of the listener: "" for Kafka's clients */
export function unreachableBrokerAdvice(
  { nodeId, address }: Pick<AdvertisedBroker, "nodeId" | "address">,
  bootstrapAddress: string,
  prefix: "grpc." | "" = "grpc.",
): string {
  const setting = `${prefix}advertised.listeners of node ${nodeId}`;
  if (isLoopback(address) && !isLoopback(bootstrapAddress))
    return `set ${setting} to a name that clients can resolve: ${address} is each client's own machine`;
  return `check that node ${nodeId} listens there (${prefix}listeners) and that nothing blocks the connection; if clients reach it elsewhere, set ${setting}`;
}

/** Finds another broker that advertises the same address: clients that dial it reach only one of the two. */
export function duplicateAdvice(broker: AdvertisedBroker, all: readonly AdvertisedBroker[]): { problem: string; fix: string } | null {
  const other = all.find(({ nodeId, address }) => nodeId !== broker.nodeId && address === broker.address);
  if (other === undefined) return null;
  return {
    problem: `broker ${other.nodeId} has registered the same address`,
    fix: `give each its own grpc.advertised.listeners`,
  };
}

export function isLoopback(address: string): boolean {
  return /^(localhost|127\.|\[::1\])/.test(address);
}
