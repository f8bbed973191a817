import { explainTlsFailure, type NetworkError, type Reason } from "@ottla/runtime";
import type { ErrorName } from "@ottla/protocol";

/** Why the client can never use an address: a connection error that retrying does not fix. */
interface Unusable {
  readonly error: ErrorName;
  readonly message: string;
}

const PORT_HINT = "use the port of grpc.listeners, 9093 by default";
const NO_TLS_ADVICE = "it does not speak TLS; leave out the option tls, or use the port of a listener that does";

/** Once all brokers return one of these, even a client that is already running fails with it. */
const wholeClusterErrors: ReadonlySet<ErrorName> = new Set([
  "SASL_AUTHENTICATION_FAILED",
  "SSL_HANDSHAKE_FAILED",
  "INCONSISTENT_CLUSTER_ID",
]);

/** Whether the error keeps the client from every broker: its login or TLS fails, or another cluster has taken the place of its own. */
export function isWholeClusterError(error: ErrorName): boolean {
  return wholeClusterErrors.has(error);
}

/** Explains why a client can never use this address, or returns null if a retry may help.
 * @param label names the broker or address in error texts
 * @param who names the client's credentials in error texts, see `Security.identityLabel` */
export function explainUnusableAddress(label: string, who: string | null, { reason }: NetworkError): Unusable | null {
  if (reason.code === "SASL_AUTHENTICATION_FAILED") {
    const fix = "use the options user and password, or token (on the command line: --user and --password-file)";
    const message = who === null ? `${label} requires authentication: ${fix}` : `${label} refuses ${who}: ${reason.message}`;
    return { error: reason.code, message };
  }
  if (reason.code === "NO_TLS" || reason.code === "TLS_FAILED") return tlsProblem(label, reason);
  if (reason.code === "UNIMPLEMENTED")
    return {
      error: "UNSUPPORTED_PROTOCOL",
      message: `${label} speaks gRPC, but is not a listener for clients (perhaps node.listeners, 9095 by default): ${PORT_HINT}`,
    };
  if (reason.kind === "unreachable" && reason.message.includes("Protocol error"))
    return {
      error: "UNSUPPORTED_PROTOCOL",
      message: `${label} does not speak gRPC (perhaps http.listeners, 9094 by default, or a Kafka listener, 9092): ${PORT_HINT}`,
    };
  if (reason.code === "UNSUPPORTED_ENDPOINT_TYPE") return { error: "UNSUPPORTED_ENDPOINT_TYPE", message: `${label}: ${reason.message}` };
  if (reason.code === "UNSUPPORTED_PROTOCOL")
    return { error: "UNSUPPORTED_PROTOCOL", message: `${label}: ${reason.message}; update this client or that node` };
  return null;
}

function tlsProblem(label: string, reason: Reason): Unusable | null {
  // A broker that is shutting down also closes connections, so a retry may help.
  if (reason.tls?.code === "ECONNRESET" || reason.tls?.code === "CLOSED_AFTER_HANDSHAKE") return null;
  return { error: "SSL_HANDSHAKE_FAILED", message: `Cannot connect to ${label}: ${tlsAdvice(reason)}` };
}

function tlsAdvice({ code, message, tls }: Reason): string {
  if (code === "NO_TLS") return NO_TLS_ADVICE;
  if (tls === undefined) return message;
  if (tls.code === "ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL") return `it does not speak gRPC; ${PORT_HINT}`;
  const why = explainTlsFailure(tls, {
    ca: "option tls.ca; --tls-ca on the command line",
    crl: "option tls.crl; --tls-crl on the command line",
    cert: "option tls.cert; --tls-cert on the command line",
  });
  return tls.code === "ERR_TLS_CERT_ALTNAME_INVALID" ? `${why}; use one of those in bootstrap, or as tls.serverName` : why;
}

/**
 * Whether a broker has ended a connection as it does for a certificate that it rejects. With TLS 1.3 the handshake is complete for the
 * client by then, and a broker need not say why.
 */
export function mayRejectCertificate({ reason }: NetworkError): boolean {
  return reason.tls?.code === "CLOSED_AFTER_HANDSHAKE" || reason.tls?.code === "ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED";
}

/** The error for an address that closes plain connections and speaks TLS. */
export function tlsRequiredError(label: string): Unusable {
  const fix = "use the option tls (on the command line: --tls-ca or --tls)";
  return { error: "SSL_HANDSHAKE_FAILED", message: `Cannot connect to ${label}: it accepts only encrypted connections; ${fix}` };
}

/** The error for an address that closes TLS connections and answers plain ones. */
export function noTlsError(label: string): Unusable {
  return { error: "SSL_HANDSHAKE_FAILED", message: `Cannot connect to ${label}: ${NO_TLS_ADVICE}` };
}

/** Whether an address accepts connections and closes them at once. */
export function closesAtOnce({ reason }: NetworkError): boolean {
  return reason.kind === "unreachable" && reason.message.includes("Last error: Failed to connect");
}

/**
 * Explains why an address cannot be reached now. If it accepts connections and closes them at once, a broker is just shutting down there,
 * or a server with another protocol listens.
 */
export function unreachableReason(error: NetworkError): string {
  const { symptom, message } = error.reason;
  const why = symptom === undefined ? message : `it ${symptom}`;
  if (error.reason.code === "TLS_FAILED" && error.reason.tls?.code === "CLOSED_AFTER_HANDSHAKE")
    return `${why}. Perhaps it is the port for other nodes (9095 by default): ${PORT_HINT}`;
  return closesAtOnce(error)
    ? `it accepts connections and closes them at once; if that is a listener for Kafka's clients (9092 by default), ${PORT_HINT}`
    : why;
}
