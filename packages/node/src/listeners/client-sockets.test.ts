import { loadNodeConfig, withMemoryPlan } from "@ottla/settings";
import { expect, test } from "vitest";
import { ClientSockets } from "./client-sockets.ts";

const MiB = 1 << 20;

function start({ files, memoryBytes, flags = {} }: { files?: number; memoryBytes?: number; flags?: Record<string, string> }) {
  const logged: string[] = [];
  const sockets = new ClientSockets(withMemoryPlan(loadNodeConfig({ flags }), memoryBytes), files, (_, text) => logged.push(text));
  const fill = (protocol: "Kafka" | "gRPC"): number => {
    const gate = sockets.gateFor(protocol);
    let count = 0;
    while (gate.tryOpen("peer")) count++;
    return count;
  };
  return { sockets, logged, fill, limits: () => sockets.usages().map(({ limit }) => limit) };
}

test("Kafka clients that leak connections leave file descriptors for gRPC clients and for the logs", () => {
  const { sockets, logged, fill } = start({ files: 4096 });
  expect(fill("Kafka")).toBe(1792);
  expect(logged).toEqual([expect.stringMatching(/^Refused Kafka client peer: .* only 4096 files; .* ulimit -n$/)]);
  const grpc = sockets.gateFor("gRPC");
  for (let n = 0; n < 256; n++) grpc.tryOpen("peer");
  expect(grpc.whyOverfull()).toBeNull();
  expect(grpc.tryOpen("peer")).toBe(true);
  expect(grpc.whyOverfull()).toContain("256 connections of gRPC clients are open");
  expect(fill("gRPC")).toBe(63);
});

test("a small node takes fewer connections, unless max.connections is set", () => {
  expect(start({ files: 1 << 20, memoryBytes: 256 * MiB }).limits()).toEqual([1120, 1120]);
  expect(start({ files: 1 << 20, memoryBytes: 256 * MiB, flags: { "max.connections": "5000" } }).limits()).toEqual([5000, 5000]);
  expect(start({ files: 1 << 20, memoryBytes: 4096 * MiB }).limits()).toEqual([10_000, 10_000]);
  expect(start({}).limits()).toEqual([10_000, 10_000]);
});
