import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import type { SecurityOptions } from "@ottla/client";
import { deadline, nodeClock, stallDeadline } from "@ottla/host";

/**
 * The options of node:tls for a connection that the command opens itself, without `@ottla/client`; null if the command was not asked to
 * encrypt.
 */
export function tlsOptions({ tls }: SecurityOptions, address: string): ConnectionOptions | null {
  if (tls === undefined || tls === false) return null;
  const {
    ca,
    cert,
    key = cert,
    passphrase,
    serverName = hostAndPort(address).host,
  } = tls === true ? {} : typeof tls === "function" ? tls() : tls;
  const text = (pem: string | Uint8Array | undefined): string | undefined => (pem === undefined ? undefined : Buffer.from(pem).toString());
  return {
    ca: text(ca),
    cert: text(cert),
    key: text(key),
    passphrase,
    host: serverName,
    // The certificate is checked against `host`. `servername` is sent as SNI, which must not be an IP address.
    ...(isIP(serverName) === 0 ? { servername: serverName } : {}),
  };
}

/** When to stop waiting for a connection. */
export interface SocketLimit {
  readonly signal: AbortSignal;
  /** Called when the TCP connection is open, and again after the TLS handshake. */
  readonly onProgress?: (() => void) | undefined;
}

/**
 * A connection check gives up on an address after this long without progress. The limit must allow for two round trips on a slow link,
 * because a TLS 1.2 handshake takes two, and so does the first response through a proxy.
 */
export const CHECK_SILENCE_MS = 4_000;

/** Runs a check of an address that ends after {@link CHECK_SILENCE_MS} without progress, and at the latest after `timeoutMs`. */
export async function withCheckLimit<T>(timeoutMs: number, signal: AbortSignal, check: (limit: SocketLimit) => Promise<T>): Promise<T> {
  const total = deadline(nodeClock, timeoutMs, "The check", signal);
  const stall = stallDeadline(nodeClock, CHECK_SILENCE_MS, "The check", total.signal);
  try {
    return await check(stall);
  } finally {
    stall.cancel();
    total.cancel();
  }
}

/** Opens a TLS connection, or a plain TCP connection if `tls` is null. */
export function openSocket(address: string, tls: ConnectionOptions | null, { signal, onProgress = () => {} }: SocketLimit): Socket {
  const socket = connect({ ...hostAndPort(address), signal }).once("connect", onProgress);
  if (tls === null) return socket;
  const secured = connectTls({ ...tls, socket }).once("secureConnect", onProgress);
  socket.on("error", (error) => secured.destroy(error));
  return secured;
}

function hostAndPort(address: string): { host: string; port: number } {
  const { hostname, port } = new URL(`tcp://${address}`);
  return { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) };
}
