import { NetworkError, stallDeadline } from "@ottla/runtime";
import { ProtocolError } from "@ottla/protocol";
import { noTlsError, tlsRequiredError } from "../../transport/connect-errors.ts";
import { dial, negotiate, type Target } from "./dial.ts";

/** TLS without a client certificate or custom authorities, to probe whether an address speaks TLS. */
const NO_KEYS = {};
/** A node that is starting holds a connection for longer before it closes it. */
const CLOSES_WITHIN_MS = 2_000;

/** Whether the peer has closed a connection without a word. */
export function isClosedByPeer(error: unknown): boolean {
  return error instanceof NetworkError && (error.reason.kind === "finished" || error.reason.kind === "reset");
}

/**
 * Explains why an address has not answered ApiVersions. A broker closes the connection if the two sides disagree about TLS, but also when it
 * shuts down, so the other way is tried, without credentials.
 * @returns a ProtocolError if a retry cannot help
 */
export async function explainNoAnswer(target: Target, error: unknown): Promise<unknown> {
  if (!(error instanceof NetworkError)) return error;
  const { label, tls } = target;
  const { code, message } = error.reason;
  const wrongPort = (why: string): ProtocolError => new ProtocolError("UNSUPPORTED_PROTOCOL", `${label} ${why}`, { cause: error });
  const ports = "use the port of a listener for Kafka's clients (9092 by default), or of Ottla's grpc.listeners (9093)";
  // Without ALPN, a gRPC server of Node.js answers in HTTP/1.
  if (code === "HTTP2" || (code === "HTTP1" && tls !== null && (await choosesHttp2(target))))
    return wrongPort(
      "speaks gRPC, not Kafka's protocol: leave out the option protocol, or use a listener for Kafka's clients (9092 by default)",
    );
  if (code === "HTTP1") return wrongPort(`speaks HTTP/1.1 (perhaps it is Ottla's http.listeners, 9094 by default): ${ports}`);
  if (code === "NOT_KAFKA" || code === "MALFORMED") return wrongPort(`is not a broker (${message}): ${ports}`);
  // Not in Kafka's terms, because the address may be that of a frozen Ottla node.
  if (error.reason.kind === "timeout" && error.reason.symptom === undefined) {
    const symptom = "accepts connections, but did not answer in time";
    return new NetworkError({ kind: "timeout", symptom, message: `${label} ${symptom}` });
  }
  const isClosed = isClosedByPeer(error);
  if (code === "TLS_REQUIRED" || (isClosed && tls === null && (await speaksTls(target)) && (await closesAgain(target))))
    return unusable(tlsRequiredError(label));
  if (code === "NO_TLS" && error.reason.tls?.code === "ECONNRESET" && (await speaksPlainKafka(target)) && (await closesAgain(target)))
    return unusable(noTlsError(label));
  if (!isClosed) return error;
  const symptom =
    tls === null
      ? "accepts connections and closes them at once"
      : "closed the connection after the TLS handshake; perhaps it refuses the certificate of this client, or requires one (option tls.cert)";
  const failure = tls === null ? {} : { tls: { code: "CLOSED_AFTER_HANDSHAKE", message } };
  return new NetworkError({ kind: "unreachable", symptom, message: `${label} ${symptom}`, ...failure });
}

function unusable({ error, message }: ReturnType<typeof tlsRequiredError>): ProtocolError {
  return new ProtocolError(error, message);
}

/** A failed handshake, as with an untrusted certificate, also counts as yes. */
async function speaksTls(target: Target): Promise<boolean> {
  try {
    // A simulated network ignores TLS, and has no certificate to show.
    let isCertified = false;
    (await dial({ ...target, tls: { keys: () => NO_KEYS, onCertified: () => (isCertified = true) } })).close();
    return isCertified;
  } catch (error) {
    return error instanceof NetworkError && error.reason.code === "TLS_FAILED";
  }
}

/** A listener may accept both ways, and have closed the first connection only because its broker was restarting. */
async function closesAgain(target: Target): Promise<boolean> {
  const limit = stallDeadline(target.host.clock, CLOSES_WITHIN_MS, "Connecting again", target.signal);
  const onProgress = (): void => {
    limit.onProgress();
    target.onProgress();
  };
  try {
    (await negotiate({ ...target, signal: limit.signal, onProgress })).close();
    return false;
  } catch (error) {
    return isClosedByPeer(error) || (error instanceof NetworkError && error.reason.code === "NO_TLS");
  } finally {
    limit.cancel();
  }
}

async function speaksPlainKafka(target: Target): Promise<boolean> {
  try {
    (await negotiate({ ...target, tls: null })).close();
    return true;
  } catch {
    return false;
  }
}

async function choosesHttp2(target: Target): Promise<boolean> {
  try {
    (await dial(target, { offerHttp2: true })).close();
    return false;
  } catch (error) {
    return error instanceof NetworkError && error.reason.code === "HTTP2";
  }
}
