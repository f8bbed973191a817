export type Grpc = typeof import("@grpc/grpc-js");

/** How long a connection without sessions is kept for reuse. A session is one bidirectional gRPC stream. */
export const IDLE_CONNECTION_MS = 60_000;
/** How many sessions one connection may carry at a time. A program that needs more opens further connections. */
export const STREAMS_PER_CONNECTION = 128;
/**
 * The first receive window of a server, per stream and per connection. A server has many clients, so it is no larger than it takes for a full
 * produce request to be sent without a pause.
 */
export const SERVER_WINDOW_BYTES = 1 << 20;
/** How much the receive windows of all connections of one listener may grow together. */
export const SERVER_WINDOW_GROWTH_BYTES = 128 << 20;
/** The first receive window of a client, per stream and per connection. HTTP/2's default of 64 KiB would limit the throughput. */
export const RECEIVE_WINDOW_BYTES = 4 << 20;

/** Loads grpc-js at its first use, because that takes 50 ms. */
export function loadGrpc(): Promise<Grpc> {
  return import("@grpc/grpc-js");
}
