import type { StatusObject } from "@grpc/grpc-js";
import { dialFailureTexts, type Reason } from "../../network.ts";
import type { Grpc } from "./grpc.ts";
import { decodeText, encodeText } from "./attributes.ts";

/** The trailing metadata with the error code of Ottla, which is more precise than the status code of gRPC. */
const CODE_TRAILER = "ottla-code";

/** The gRPC status that closes a session with this reason. */
export function statusOf(grpc: Grpc, reason: { code: string; message: string }): StatusObject {
  const metadata = new grpc.Metadata();
  // `encodeText` percent-encodes what is not printable ASCII. UTF-8 cannot encode lone surrogates.
  metadata.set(CODE_TRAILER, encodeText(reason.code));
  return {
    code: grpc.status[statusName(grpc, reason.code)],
    details: reason.message.toWellFormed(),
    metadata,
  };
}

function statusName(grpc: Grpc, code: string): keyof Grpc["status"] {
  if (isStatusName(grpc, code)) return code;
  return code === "SASL_AUTHENTICATION_FAILED" ? "UNAUTHENTICATED" : "FAILED_PRECONDITION";
}

function isStatusName(grpc: Grpc, code: string): code is keyof Grpc["status"] {
  // `grpc.status` is a TypeScript enum, so its numbers are keys too.
  return Object.hasOwn(grpc.status, code) && Number.isNaN(Number(code));
}

/** Translates the gRPC status with which a dialled session ended.
 * @param accepted whether the peer had accepted the session before */
export function reasonOf(grpc: Grpc, status: StatusObject, peer: string, accepted: boolean): Reason {
  const code = status.metadata.get(CODE_TRAILER)[0];
  if (typeof code === "string") return { kind: "rejected", code: decodeText(code), message: status.details };
  switch (status.code) {
    case grpc.status.OK:
      return { kind: "finished", message: `${peer} closed the session` };
    case grpc.status.UNAVAILABLE:
      if (accepted) return { kind: "reset", message: `the connection to ${peer} broke: ${status.details}` };
      if (status.details.includes("ECONNREFUSED"))
        return { kind: "refused", ...dialFailureTexts(peer, "refuses connections: nothing listens there") };
      return { kind: "unreachable", ...dialFailureTexts(peer, `cannot be reached: ${status.details}`) };
    case grpc.status.CANCELLED:
    case grpc.status.INTERNAL:
      return accepted
        ? { kind: "reset", message: `${peer} aborted the session: ${status.details}` }
        : { kind: "unreachable", ...dialFailureTexts(peer, `aborted the call before accepting the session: ${status.details}`) };
    default:
      return { kind: "rejected", code: grpc.status[status.code] ?? String(status.code), message: status.details };
  }
}

/** Why the sessions of a connection end when its keepalive has timed out. */
export function silentPeerReason(peer: string): Reason {
  return { kind: "reset", code: "ETIMEDOUT", message: `${peer} stopped answering` };
}
