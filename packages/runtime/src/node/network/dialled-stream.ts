import { randomBytes } from "node:crypto";
import type { Http2Session, Http2Stream } from "node:http2";
import type { Channel, Metadata, StatusObject } from "@grpc/grpc-js";
import { dialAbortedError } from "../../aborted.ts";
import { NetworkError, type DialOptions, type PeerCertificate, type Reason } from "../../network.ts";
import { readAttributes, writeAttributes } from "./attributes.ts";
import { dialledHttp2Stream, joinDialledInReusedBuffers } from "./grpc-framing.ts";
import { MessageParts } from "./message-parts.ts";
import { GrpcSession, RECEIPTS_ATTRIBUTE, type SharedConnection, type Stream, type StreamFields } from "./grpc-session.ts";
import type { Grpc } from "./grpc.ts";
import { reasonOf, silentPeerReason } from "./status.ts";

/**
 * The attribute (gRPC metadata key) that announces the close token of a session. A gRPC client cannot send an error when it ends a stream.
 * Instead, Ottla's client sends the error as a last message that begins with this random token, which no other message begins with by
 * chance.
 */
export const CLOSE_TOKEN_ATTRIBUTE = "ottla-farewell";
export const CLOSE_TOKEN_BYTES = 16;

type Call = ReturnType<Channel["createCall"]>;

export interface DialledSession {
  readonly session: GrpcSession;
  /** Resolves when the gRPC stream has closed, which is later than the end of the session. */
  readonly streamClosed: Promise<void>;
  cancel(): void;
}

/** What a stream learns from its channel, once that has connected. */
export interface ChannelState {
  certificate(): PeerCertificate | null;
  sharedBy(connection: Http2Session): SharedConnection;
}

/** Opens a stream on the channel and waits until the peer accepts it as a session. */
export function dialStream(
  grpc: Grpc,
  channel: Channel,
  peer: string,
  service: string,
  options: DialOptions,
  state: ChannelState,
): Promise<DialledSession> {
  return new Promise((resolve, reject) => {
    const { signal } = options;
    if (signal.aborted) return reject(dialAbortedError(peer, signal));
    const token = randomBytes(CLOSE_TOKEN_BYTES);
    // The call has no deadline (Infinity), and no host override, parent call or propagation flags.
    const call = channel.createCall(`/${service}`, Infinity, null, null, null);
    let shared: SharedConnection | null = null;
    let session: GrpcSession | null = null;
    let resolveStreamClosed: () => void = () => {};
    const streamClosed = new Promise<void>((done) => {
      resolveStreamClosed = done;
    });
    const onAbort = (): void => {
      reject(dialAbortedError(peer, signal));
      call.cancelWithStatus(grpc.status.CANCELLED, "the dialling side stopped waiting");
    };
    signal.addEventListener("abort", onAbort, { once: true });
    const metadata = new grpc.Metadata();
    writeAttributes(options.attributes, metadata);
    metadata.set(CLOSE_TOKEN_ATTRIBUTE, token.toString("hex"));
    metadata.set(RECEIPTS_ATTRIBUTE, "1");
    call.start(metadata, {
      // The peer accepts the session by sending its response headers.
      onReceiveMetadata(answer: Metadata) {
        signal.removeEventListener("abort", onAbort);
        if (signal.aborted) return;
        if (options.reusesBuffers === true) joinDialledInReusedBuffers(call);
        const { [RECEIPTS_ATTRIBUTE]: receipts, ...attributes } = readAttributes(answer);
        const http2 = dialledHttp2Stream(call);
        shared = http2.session === undefined ? null : state.sharedBy(http2.session);
        const stream = new DialledStream(call, { http2, connection: shared, token, hasReceipts: receipts !== undefined });
        session = new GrpcSession(service, peer, attributes, stream, state.certificate());
        session.start();
        resolve({ session, streamClosed, cancel: () => call.cancelWithStatus(grpc.status.CANCELLED, "closed") });
      },
      onReceiveMessage(message: Uint8Array) {
        session?.onMessage(message);
      },
      onReceiveStatus(status: StatusObject) {
        signal.removeEventListener("abort", onAbort);
        const wasAccepted = session !== null;
        const reason: Reason = shared?.keepalive.hasTimedOut === true ? silentPeerReason(peer) : reasonOf(grpc, status, peer, wasAccepted);
        if (session === null) reject(new NetworkError(reason));
        else session.end(reason);
        resolveStreamClosed();
      },
    });
  });
}

/** The client's end of the gRPC stream of a session. */
class DialledStream implements Stream {
  readonly http2: Http2Stream;
  readonly connection: SharedConnection | null;
  readonly token: Buffer;
  readonly hasReceipts: boolean;
  readonly #call: Call;
  #pendingWrites = 0;
  #finishing = false;

  constructor(call: Call, { http2, connection, token, hasReceipts }: StreamFields & { readonly token: Buffer }) {
    this.http2 = http2;
    this.connection = connection;
    this.token = token;
    this.hasReceipts = hasReceipts;
    this.#call = call;
  }

  read(): void {
    this.#call.startRead();
  }

  write(message: MessageParts, written: () => void): void {
    this.#pendingWrites += 1;
    const callback = (): void => {
      this.#pendingWrites -= 1;
      written();
      if (this.#finishing && this.#pendingWrites === 0) this.#call.halfClose();
    };
    this.#call.sendMessageWithContext({ callback }, message.asMessage());
  }

  // Messages pass asynchronous filters inside grpc-js. An early half-close would overtake them, so the half-close waits until all are
  // written.
  finish(): void {
    this.#finishing = true;
    if (this.#pendingWrites === 0) this.#call.halfClose();
  }

  /** Ends the stream with an error, which is sent as a last message that begins with the close token. */
  fail(reason: { code: string; message: string }): void {
    const closeMessage = [this.token, Buffer.from(JSON.stringify([reason.code, reason.message]))];
    this.write(new MessageParts(closeMessage, () => {}), () => {});
    this.finish();
  }
}
