export type Grpc = typeof import("@grpc/grpc-js");

/** After this time without data an HTTP/2 ping is sent, to notice a peer that vanished. */
export const KEEPALIVE_MS = 2000;
/** A connection is closed when a ping is not answered within this time. */
export const KEEPALIVE_TIMEOUT_MS = 2000;
/** How long a connection without sessions is kept for reuse. A session is one bidirectional gRPC stream. */
export const IDLE_CONNECTION_MS = 60_000;
/** How many sessions one connection may carry at a time. A program that needs more opens further connections. */
export const STREAMS_PER_CONNECTION = 128;
/**
 * The receive window of a server, per stream and per connection. A server has many clients, so it is no larger than it takes for a full
 * produce request to be sent without a pause.
 */
export const SERVER_WINDOW_BYTES = 1 << 20;
/** The receive window of a client, per stream and per connection. HTTP/2's default of 64 KiB would limit the throughput. */
export const RECEIVE_WINDOW_BYTES = 4 << 20;

/** Loads grpc-js at its first use, because that takes 50 ms. */
export function loadGrpc(): Promise<Grpc> {
  return import("@grpc/grpc-js");
}
