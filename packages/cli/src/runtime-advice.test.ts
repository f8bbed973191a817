import { loadNodeConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { runtimeAdvice } from "./runtime-advice.ts";

const adviceFor = (version: string, flags: Record<string, string> = {}): string | null =>
  runtimeAdvice(version, loadNodeConfig({ flags }).config);

test.each(["22.23.5", "24.22.3", "24.100.0", "26.13.1", "27.0.0"])("Node %s runs without a warning", (version) => {
  expect(adviceFor(version, { listeners: "PLAINTEXT://0.0.0.0:9092" })).toBe(null);
});

test.each([
  ["20.20.1", "22.23.5"],
  ["21.7.3", "22.23.5"],
  ["22.9.0", "22.23.5"],
  ["22.23.4", "22.23.5"],
  ["24.22.2", "24.22.3"],
  ["25.8.2", "26.13.1"],
  ["26.13.0", "26.13.1"],
])("Node %s is advised to become %s", (version, fixed) => {
  expect(adviceFor(version)).toContain(`${fixed} or later`);
});

test.each([
  ["listeners", "PLAINTEXT://:7000"],
  ["grpc.listeners", "0.0.0.0:7000"],
  ["http.listeners", "[::]:7000"],
  ["node.listeners", "node-1.example:7000"],
])("the last Node 20 gets a warning only if other machines can reach it, as with %s=%s", (name, value) => {
  expect(adviceFor("20.20.2")).toBe(null);
  expect(adviceFor("20.20.2", { [name]: value })).toContain("port 7000");
});
