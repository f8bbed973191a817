import { test } from "vitest";

/** The protocol of the clients in this run. vitest.config.ts lists the files that also run with "kafka". */
export const PROTOCOL: "grpc" | "kafka" = process.env["CLIENT_PROTOCOL"] === "kafka" ? "kafka" : "grpc";

/** The address at which clients reach a simulated node. They detect its protocol. */
export function clientAddress(nodeId: number): string {
  return `node-${nodeId}:${PROTOCOL === "kafka" ? 9092 : 9093}`;
}

/** The cases of a table that only Ottla's own protocol has, such as those with share groups. */
export function grpcCases<T>(...cases: T[]): T[] {
  return PROTOCOL === "grpc" ? cases : [];
}

/** Declares a test of something that only Ottla's own protocol has. */
export const grpcTest: (name: string, run: () => Promise<void>) => void = PROTOCOL === "grpc" ? test : () => {};
