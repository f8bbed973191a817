import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Decisions, newTopic } from "../commands/decisions.test.kit.ts";

type Settings = Record<string, string>;

const tiered = { "remote.storage.enable": "true" };

function cluster(remoteStorageUrl = "memory://bucket") {
  const decisions = new Decisions({ remoteStorageUrl });
  decisions.broker(1, 1);
  const listOf = (settings: Settings) => Object.entries(settings).map(([name, value]) => ({ name, value }));
  const alter = (type: number, name: string, settings: Settings): string | undefined => {
    const changes = listOf(settings).map((each) => ({ ...each, operation: pb.AlterOperation.ALTER_SET }));
    const resources = [{ type, name, replace: false, changes }];
    const { reply } = decisions.command(1, { case: "alterConfigs", value: { resources, validateOnly: false } });
    return reply.case === "alterConfigs" ? reply.value.resources[0]?.errorMessage : undefined;
  };
  return {
    create: (settings: Settings) =>
      decisions.create(newTopic({ name: "t", replicationFactor: 1, configs: listOf(settings) }))[0]?.errorMessage,
    alter: (settings: Settings) => alter(pb.ResourceType.RESOURCE_TOPIC, "t", settings),
    alterDefaults: (settings: Settings) => alter(pb.ResourceType.RESOURCE_BROKER, "", settings),
  };
}

test("tiering needs an object store", () => {
  expect(cluster("").create(tiered)).toContain("set remote.storage.url");
  expect(cluster("").alterDefaults(tiered)).toContain("set remote.storage.url");
  expect(cluster().create(tiered)).toBe("");
});

test("a topic cannot be tiered and compacted, also through the defaults", () => {
  const { create, alter, alterDefaults } = cluster();
  expect(create({ ...tiered, "cleanup.policy": "compact,delete" })).toContain("not tiered");
  expect(create(tiered)).toBe("");
  expect(alter({ "cleanup.policy": "compact" })).toContain("not tiered");
  expect(alterDefaults({ "log.cleanup.policy": "compact" })).toContain('topic "t"');
});

test("the local retention must not exceed the retention, but only in a tiered topic", () => {
  const { create, alter } = cluster();
  expect(create({ "retention.ms": "5", "local.retention.ms": "6", "retention.bytes": "9", "local.retention.bytes": "-1" })).toBe("");
  expect(alter(tiered)).toContain("local.retention.ms=6 exceeds retention.ms=5");
  expect(alter({ ...tiered, "retention.ms": "-1" })).toContain("local.retention.bytes=-1 exceeds retention.bytes=9");
  expect(alter({ ...tiered, "retention.ms": "6", "local.retention.bytes": "-2" })).toBe("");
});

test("turning tiering off must be confirmed, also through the defaults", () => {
  const { create, alter, alterDefaults } = cluster();
  expect([alterDefaults(tiered), create({})]).toEqual(["", ""]);
  const off = { "remote.storage.enable": "false" };
  expect(alter(off)).toContain("remote.log.delete.on.disable=true");
  expect(alterDefaults(off)).toContain("remote.log.delete.on.disable=true");
  expect(alter({ ...off, "remote.log.delete.on.disable": "true" })).toBe("");
  expect(alterDefaults(off)).toBe("");
});
