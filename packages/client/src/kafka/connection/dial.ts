import { type Address, type DialledConnection, type DialTls, type FramedDialOptions, NetworkError, type Runtime } from "@ottla/runtime";
import { errors, kafka, ProtocolError, version } from "@ottla/protocol";
import type { DialLimits } from "../../transport/transport.ts";
import { ApiVersions } from "./api-versions.ts";
import { OwnRequests } from "./own-requests.ts";

/** More than a broker sends: a fetch response ends with the batch that exceeds its limit, and brokers accept requests up to 100 MiB. */
const MAX_FRAME_BYTES = 256 * 1024 * 1024;
/** An ApiVersions response has a few hundred bytes. */
const MAX_FIRST_FRAME_BYTES = 65_536;

export interface Target extends DialLimits {
  readonly host: Runtime;
  readonly address: Address;
  /** Names the broker in error texts. */
  readonly label: string;
  readonly clientId: string;
  readonly tls: DialTls | null;
}

/** A connection on which ApiVersions has been answered. */
export interface Negotiated extends DialledConnection {
  readonly versions: ApiVersions;
  /** Only for as long as nobody else reads `frames`. */
  readonly own: OwnRequests;
}

/** The codes with which a connection ends if the peer answers in another protocol. */
export type ForeignCode = "HTTP2" | "HTTP1" | "TLS_REQUIRED" | "NOT_KAFKA";

/** Opens a connection that ends with a {@link ForeignCode} if the peer's first bytes are not a Kafka response. */
export function dial(
  { host, address, label, tls, signal, onProgress }: Target,
  extras: Pick<FramedDialOptions, "greeting" | "offerHttp2"> = {},
): Promise<DialledConnection> {
  if (host.network.dialFramed === undefined)
    throw new ProtocolError("UNSUPPORTED_PROTOCOL", `Cannot use Kafka's protocol with ${label}: host.network has no method dialFramed`);
  const options = { maxFrameBytes: MAX_FRAME_BYTES, signal, onProgress, recognizeForeign, ...extras };
  return host.network.dialFramed(address, tls === null ? options : { ...options, tls });
}

/** Connects and sends ApiVersions, which needs no authentication.
 * @throws NetworkError */
export async function negotiate(target: Target): Promise<Negotiated> {
  const dialled = await dial(target);
  const frames = dialled.frames[Symbol.asyncIterator]();
  const nextResponse = (): Promise<Uint8Array | undefined> => frames.next().then((next) => (next.done === true ? undefined : next.value));
  const own = new OwnRequests(dialled, nextResponse, target);
  try {
    return {
      versions: await requestVersions(own),
      own,
      frames: { [Symbol.asyncIterator]: () => frames },
      traffic: dialled.traffic,
      closed: dialled.closed,
      send: (frame) => dialled.send(frame),
      close: (reason) => dialled.close(reason),
    };
  } catch (error) {
    dialled.close();
    if (!(error instanceof kafka.MalformedFrame)) throw error;
    throw new NetworkError({ kind: "closed-here", code: "NOT_KAFKA", message: `its answer is malformed: ${error.message}` });
  }
}

async function requestVersions(own: OwnRequests): Promise<ApiVersions> {
  const { apiVersions } = kafka.apis;
  const software = { clientSoftwareName: "ottla", clientSoftwareVersion: version };
  const frame = await own.exchange(apiVersions, 3, software);
  // A broker that does not know the version answers in version 0. In both, the error code follows the correlation id.
  const isTooNew = frame[4] === 0 && frame[5] === errors.UNSUPPORTED_VERSION.code;
  const body = isTooNew ? await own.request(apiVersions, 0, software) : kafka.decodeResponse(apiVersions, 3, frame).body;
  if (body.errorCode !== 0) throw new NetworkError({ kind: "rejected", message: `it answers ApiVersions with error ${body.errorCode}` });
  return new ApiVersions(body);
}

function recognizeForeign(head: Uint8Array): { code: ForeignCode; message: string } | null {
  const text = String.fromCharCode(...head.subarray(0, 5));
  // The types of HTTP/2's SETTINGS and GOAWAY frames, and no flags. In a Kafka response the correlation id -1 is where the flags are.
  if (head[0] === 0 && (head[3] === 4 || head[3] === 7) && head[4] === 0) return { code: "HTTP2", message: "it speaks HTTP/2" };
  if (text === "HTTP/") return { code: "HTTP1", message: "it speaks HTTP/1.1" };
  // A TLS alert.
  if (head[0] === 0x15 && head[1] === 3) return { code: "TLS_REQUIRED", message: "it speaks TLS" };
  if (head.length < 4 || new DataView(head.buffer, head.byteOffset).getUint32(0) <= MAX_FIRST_FRAME_BYTES) return null;
  return { code: "NOT_KAFKA", message: `it answers ${JSON.stringify(Buffer.from(head.subarray(0, 24)).toString("latin1"))}` };
}
