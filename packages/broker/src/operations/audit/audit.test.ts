import { silentLogger } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { ChangeReporter } from "./change-reporter.ts";
import { describeChanges } from "./describe-changes.ts";

function reporterAt(metadataVersion: number) {
  const sent: pb.AuditEntry[] = [];
  const logged: string[] = [];
  const command = (_: string, { entries }: pb.RecordChangesCommand): Promise<never> => {
    sent.push(...entries);
    return Promise.reject(new Error("no controller"));
  };
  const logger = { ...silentLogger, info: (_: object, line: string) => void logged.push(line) };
  const components = { clock: { monotonicMs: () => 0 }, controllerLink: { command }, image: { metadataVersion }, logger };
  const reporter = new ChangeReporter(components as never);
  const deny = (principal: string, name = "orders"): void =>
    reporter.onDenied({ client: { principal, clientId: "tool", peer: "10.0.0.7:4000" }, operation: "delete", type: "topic", name });
  return { deny, sent, logged };
}

test("below metadata.version 17 the controllers get no new command, and a reader learns how to start the history", async () => {
  const { deny, sent } = reporterAt(16);
  deny("User:ann");
  expect(sent).toEqual([]);
  const asked = describeChanges({ image: { metadataVersion: 16 } } as never, {} as never, { topic: "", beforeNumber: 0 });
  await expect(asked).rejects.toMatchObject({ error: "UNSUPPORTED_VERSION", message: expect.stringContaining("ottla feature upgrade") });
});

test("the broker logs a denial that the controllers do not confirm", async () => {
  const { deny, logged } = reporterAt(17);
  deny("User:ann", "a\nb");
  await Promise.resolve();
  expect(logged).toEqual([expect.stringContaining('User:ann (client "tool" at 10.0.0.7) was denied delete of topic a\\u000ab')]);
});

test("denials of very many users are bounded, and the history says that it lacks some", () => {
  const { deny, sent } = reporterAt(17);
  for (let at = 0; at < 1000; at++) deny(`User:${at}`);
  expect(sent).toHaveLength(31);
  expect(sent.at(-1)?.item).toBe("not listed");
});

test("a reader without DescribeConfigs sees no setting, whatever its name", async () => {
  const entries = ["partitions", "retention.ms", "preallocate"].map((item) => ({ resourceType: "topic", resource: "t", topic: "t", item }));
  const components = {
    image: { metadataVersion: 17 },
    clock: { monotonicMs: () => 0 },
    access: { wouldAllow: (_: unknown, operation: string) => operation === "describe", namesInRules: () => [] },
    controllerLink: { contact: { throwIfLost() {} }, command: () => Promise.resolve({ entries }) },
  };
  const page = await describeChanges(components as never, { principal: null, peer: "10.0.0.7:4000" } as never, {
    topic: "",
    beforeNumber: 0,
  });
  expect(page.entries.map(({ item }) => item)).toEqual(["partitions"]);
});
