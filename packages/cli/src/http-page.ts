import { get } from "node:http";
import { text } from "node:stream/consumers";
import type { ConnectionOptions } from "node:tls";
import type { SecurityOptions } from "@ottla/client";
import { openSocket, type SocketLimit } from "./open-socket.ts";

/** The status code and body of an HTTP response. */
export interface HttpPage {
  readonly status: number | undefined;
  readonly text: string;
}

export interface PageOptions extends SocketLimit {
  /** Null for a connection that is not encrypted. */
  readonly tls: ConnectionOptions | null;
  readonly authorization?: string | undefined;
}

/** Sends a GET request to a node's HTTP listener for health and metrics. */
export function fetchHttpPage(address: string, path: string, { tls, authorization, signal, onProgress }: PageOptions): Promise<HttpPage> {
  const headers = authorization === undefined ? {} : { authorization };
  return new Promise((resolve, reject) => {
    get(
      `http://${address}${path}`,
      { headers, signal, createConnection: () => openSocket(address, tls, { signal, onProgress }) },
      (response) => {
        text(response).then((answer) => resolve({ status: response.statusCode, text: answer }), reject);
      },
    ).on("error", reject);
  });
}

/** The Authorization header for a node's HTTP listener; undefined without credentials. */
export async function authorizationOf({ user, password, token }: SecurityOptions): Promise<string | undefined> {
  const secret = typeof password === "function" ? await password() : password;
  if (user !== undefined) return `Basic ${Buffer.from(`${user}:${secret}`).toString("base64")}`;
  const current = typeof token === "function" ? await token() : token;
  return current === undefined ? undefined : `Bearer ${current}`;
}
