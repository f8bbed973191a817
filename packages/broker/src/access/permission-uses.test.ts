import type { Clock } from "@ottla/host";
import { expect, test } from "vitest";
import { PermissionUses } from "./permission-uses.ts";

const clock = { wallMs: () => 1 } as Clock;
const clientWith = (clientId: string): { principal: string; peer: string; clientId: string } => ({
  principal: "User:ann",
  peer: "10.0.0.1:4000",
  clientId,
});

test("clients with random ids push out each other, but not a client that stays active", () => {
  const uses = new PermissionUses(clock, String);
  for (let at = 0; at < 15_000; at++) for (const id of ["steady", `random-${at}`]) uses.record(clientWith(id), "read", "topic", "orders");
  const ids = Array.from(uses.all(), ({ clientId }) => clientId);
  expect(ids).toHaveLength(10_000);
  expect(ids).toContain("steady");
  expect(uses.hasForgotten).toBe(true);
});

test("a client that lists very many topics pushes out no other", () => {
  const uses = new PermissionUses(clock, String);
  uses.record(clientWith("shop"), "write", "topic", "orders");
  for (let at = 0; at < 30_000; at++) uses.record(clientWith("exporter"), "describe", "topic", `topic-${at}`);
  expect([...uses.all()]).toMatchObject([{ uses: { isComplete: true } }, { uses: { isComplete: false } }]);
});
