import { areSettingsInitial } from "@ottla/metadata";
import { decodeShareBlock, encodeShareBlock, errorName, pb, type ShareRun, shareProgressOrigin } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Decisions } from "../commands/decisions.test.kit.ts";
import { dropSettingsOfDeletedGroups } from "../configs/initial-group-settings.ts";
import { ShareMembers } from "../groups/share/members.ts";
import { expectStoredMembers } from "../groups/share/stored-members.ts";
import { decodeFact, encodeFact } from "./facts.ts";
import { State } from "./state.ts";

const plain = { length: 2, deliveries: 0, notBeforeMs: 0, pausedUntilMs: 0, pauseMs: 0 };
const runs: ShareRun[] = [
  { ...plain, offset: 0, state: "failed too often", deliveries: 5 },
  { ...plain, offset: 2, state: "rejected", deliveries: 1 },
  { ...plain, offset: 4, state: "backlog" },
];

/** A cluster that has every fact whose form depends on the level. */
class Rig extends Decisions {
  constructor(level: number) {
    super({}, level);
    this.broker(1, 1);
    this.create({ name: "jobs", partitions: 1 });
    this.heartbeat("few", "one", 0);
    for (let count = 0; count < 33; count++) this.heartbeat("many", `worker-${count}`, 0);
    this.heartbeat("deleted", "one", 0);
    this.heartbeat("deleted", "one", -1);
    this.ask({ case: "deleteGroups", value: { groups: ["deleted"] } });
    this.configure("many", "key");
    this.reset();
    this.copy(runs);
  }

  get place(): pb.TopicPartition {
    return { topicId: this.topicId("jobs"), partition: 0 };
  }

  ask(command: pb.Command["command"]): pb.CommandReply["reply"] {
    const { errorCode, reply } = this.command(1, command);
    expect(errorName(errorCode)).toBe("NONE");
    return reply;
  }

  heartbeat(group: string, memberId: string, memberEpoch: number): void {
    const initialConfigs = [{ name: "share.auto.offset.reset", value: "earliest" }];
    this.ask({ case: "shareHeartbeat", value: { group, memberId, memberEpoch, rack: "", topics: ["jobs"], initialConfigs } });
  }

  /** Sets share.order, or deletes it if there is no value. */
  configure(name: string, value: string | undefined): void {
    const operation = value === undefined ? pb.AlterOperation.ALTER_DELETE : pb.AlterOperation.ALTER_SET;
    const resources = [
      { type: pb.ResourceType.RESOURCE_GROUP, name, replace: false, changes: [{ name: "share.order", operation, value }] },
    ];
    this.ask({ case: "alterConfigs", value: { resources, validateOnly: false } });
  }

  reset(): void {
    this.ask({
      case: "alterShareOffsets",
      value: { group: "reset", partitions: [{ ...this.place, startOffset: 7, mode: 0 }], copies: [] },
    });
  }

  copy(copied: readonly ShareRun[], seenReset = 0): void {
    const { states: _, ...block } = encodeShareBlock(0, copied, 16);
    const copies = [{ ...this.place, endOffset: 10, blocks: [block], seenReset }];
    this.ask({ case: "alterShareOffsets", value: { group: "copied", partitions: [], copies } });
  }

  raise(): void {
    this.entry((entry) => entry.write({ case: "feature", value: { name: "metadata.version", level: 17 } }));
  }

  /** What a controller knows that has loaded a checkpoint and was then elected. */
  meaning(): unknown {
    const state = new State();
    for (const [, fact] of [...this.state.facts()].sort(([one], [other]) => (one < other ? -1 : 1)))
      state.restore(decodeFact(encodeFact(fact)), encodeFact(fact));
    expect(state.digest).toEqual(this.state.digest);
    const members = new ShareMembers({ monotonicMs: () => 0 });
    expectStoredMembers(state, members);
    const progressOf = (group: string) => state.shareProgress.get({ group, ...this.place })!;
    return {
      settings: ["few", "many", "deleted"].map((group) => [
        Object.fromEntries(state.groupConfigs.of(group)),
        areSettingsInitial(state, group),
      ]),
      defaults: [...state.brokerDefaults.keys()].filter((name) => name.startsWith("group ")),
      members: ["few", "many", "reset"].map((group) => members.expectedIn(group)),
      origins: ["reset", "copied"].map((group) => shareProgressOrigin(progressOf(group).record!)),
      runs: [...progressOf("copied").blocks.values()].flatMap(decodeShareBlock),
    };
  }

  records(): pb.MetadataRecord["record"][] {
    return this.entries.flatMap(({ records }) => records.map(({ record }) => record));
  }
}

const earliest = { "share.auto.offset.reset": "earliest" };
const meaning = {
  settings: [
    [earliest, true],
    [{ ...earliest, "share.order": "key" }, false],
    [earliest, true],
  ],
  defaults: [],
  members: [
    { ids: ["one"], hasUnlisted: false },
    { ids: [], hasUnlisted: true },
    { ids: [], hasUnlisted: false },
  ],
  origins: [
    { by: "reset", epoch: expect.toSatisfy((epoch: number) => epoch >= 0) },
    { by: "mirror", epoch: expect.toSatisfy((epoch: number) => epoch >= 0 && epoch < 2 ** 31 - 1) },
  ],
  runs,
};

function hasNewForm({ case: kind, value }: pb.MetadataRecord["record"] & { value?: unknown }): boolean {
  const {
    resourceType,
    shareMembers,
    origin,
    states = [],
  } = value as Partial<pb.ConfigRecord & pb.GroupRecord & pb.ShareProgressRecord & pb.ShareBlockRecord>;
  const isNewKind = kind === "initialSettings" || kind === "removeInitialSettings";
  return isNewKind || resourceType === pb.ResourceType.RESOURCE_GROUP || !!shareMembers || !!origin || states.length > 0;
}

test("at level 16 the log has only the forms that release 0.1.0 writes", () => {
  const rig = new Rig(16);
  const { leaderEpoch } = rig.partitions("jobs")[0]!;
  expect(rig.records().filter(hasNewForm)).toEqual([]);
  const setting = (name: string, value: string): Partial<pb.ConfigRecord> => ({ resourceType: 4, resource: "", name, value });
  for (const expected of [
    setting("group few share.auto.offset.reset", "earliest"),
    setting("group few ottla.initial.settings", "1000000 share.auto.offset.reset=earliest"),
    { group: "few", leader: '["one"]' },
    { group: "many", leader: '[""]' },
    { group: "reset", write: 0, leaderEpoch: leaderEpoch + 1 },
    { group: "copied", write: 0, leaderEpoch: leaderEpoch + 2 ** 31 },
    { group: "copied", deliveries: [1_000_005, 2_000_001, 0], notBeforeMs: [0, 0, 1] },
  ])
    expect(rig.records()).toContainEqual({ case: expect.any(String), value: expect.objectContaining(expected) });
  expect(rig.meaning()).toEqual(meaning);
});

test("at level 17 the same facts have fields of their own", () => {
  const rig = new Rig(17);
  expect(rig.meaning()).toEqual(new Rig(16).meaning());
  const hasOldForm = (record: pb.MetadataRecord["record"]): boolean =>
    record.case === "config"
      ? record.value.name.startsWith("group ")
      : (record.case === "shareProgress" || record.case === "shareBlock") && !hasNewForm(record);
  expect(rig.records().filter(hasOldForm)).toEqual([]);
  expect([...rig.state.groups.all()].map(({ record }) => record.leader).join("")).toBe("");
});

test("facts from level 16 keep their meaning at level 17, and each change replaces the earlier form", () => {
  const [raised, fresh] = [new Rig(16), new Rig(17)];
  raised.raise();
  expect(raised.meaning()).toEqual(meaning);
  for (const rig of [raised, fresh]) {
    rig.heartbeat("few", "two", 0);
    rig.configure("few", "key");
    rig.configure("many", undefined);
    rig.reset();
    rig.copy(runs.slice(1), 1);
    rig.entry((entry) => dropSettingsOfDeletedGroups(entry, ["deleted"], 0));
  }
  expect(raised.meaning()).toEqual(fresh.meaning());
  expect(raised.meaning()).toMatchObject({
    settings: [
      [expect.anything(), false],
      [earliest, false],
      [{}, false],
    ],
    runs: runs.slice(1),
  });
  expect([...raised.state.facts().keys()].filter((key) => key.startsWith("5/config") && key.includes("deleted"))).toEqual([]);
});

test("a record of level 17 that replaces an earlier form can be undone", () => {
  const rig = new Rig(16);
  rig.raise();
  const { digest } = rig.state;
  rig.entry((entry) => {
    const before = entry.mark();
    dropSettingsOfDeletedGroups(entry, ["deleted"], 0);
    entry.rollBack(before);
  });
  expect([rig.state.digest, areSettingsInitial(rig.state, "deleted")]).toEqual([digest, true]);
});

test("settings that were changed without removing the mark of level 16 are never dropped", () => {
  const rig = new Rig(16);
  const value = { resourceType: pb.ResourceType.RESOURCE_BROKER, resource: "", name: "group deleted share.order", value: "key" };
  rig.entry((entry) => entry.write({ case: "config", value }));
  rig.raise();
  rig.entry((entry) => dropSettingsOfDeletedGroups(entry, ["deleted"], 0));
  expect(Object.fromEntries(rig.state.groupConfigs.of("deleted"))).toEqual({ ...earliest, "share.order": "key" });
});

test.each([
  { level: 16, expected: { reclaiming: undefined, reclaimingMembers: [""] } },
  { level: 17, expected: { reclaiming: { ids: [], hasUnlisted: true }, reclaimingMembers: [] } },
])("at level $level a new leader learns that members which are not listed may reclaim locks", ({ level, expected }) => {
  const rig = new Rig(level);
  const { leaderEpoch } = rig.partitions("jobs")[0]!;
  const key = { group: "many", ...rig.place };
  const value = pb.ShareProgressRecord.create({ ...key, leaderEpoch: leaderEpoch + 1, write: 1 });
  rig.entry((entry) => entry.write({ case: "shareProgress", value }));
  expectStoredMembers(rig.state, rig.shareMembers);
  expect(rig.ask({ case: "readShareProgress", value: { ...key, leaderEpoch } })).toMatchObject({ value: expected });
});
