import { errorName, pb } from "@ottla/protocol";
import { groupLimits, type NodeConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { Decisions } from "../commands/decisions.test.kit.ts";
import { trimHistories } from "./trim-histories.ts";

const FULL = "GROUP_MAX_SIZE_REACHED";
const SMALL_NODE = { nodeMemoryBytes: 256 << 20 };
const WORKER_SETTINGS = [{ name: "share.auto.offset.reset", value: "earliest" }];

class Rig extends Decisions {
  /** The message of the last command's error. */
  message = "";

  constructor(config: Partial<NodeConfig>) {
    super(config);
    this.broker(1, 1);
    this.create({ name: "emails", partitions: 2 });
  }

  #errorOf(command: pb.Command["command"]): string {
    const { errorCode, errorMessage } = this.command(1, command);
    this.message = errorMessage;
    return errorName(errorCode);
  }

  classic(group: string, instanceId?: string): string {
    const protocols = [{ name: "range", metadata: Buffer.from("emails") }];
    const value = pb.JoinGroupCommand.create({ group, sessionTimeoutMs: 10_000, protocolType: "consumer", protocols });
    return this.#errorOf({ case: "joinGroup", value: { ...value, instanceId } });
  }

  /** Epoch 0 joins, and -1 leaves. */
  consumer(group: string, memberId = "one", memberEpoch = 0): string {
    const subscription = { topics: ["emails"], pattern: "", assignor: "" };
    const fields = { group, memberId, memberEpoch, rebalanceTimeoutMs: 1000, subscription, held: { topics: [] } };
    return this.#errorOf({ case: "consumerHeartbeat", value: pb.ConsumerHeartbeatCall.create(fields) });
  }

  worker(group: string, memberId = "one", memberEpoch = 0): string {
    const value = { group, memberId, memberEpoch, rack: "", topics: ["emails"], initialConfigs: WORKER_SETTINGS };
    return this.#errorOf({ case: "shareHeartbeat", value });
  }

  commit(group: string): string {
    const offsets = [{ topicId: this.topicId("emails"), partition: 0, offset: 1, leaderEpoch: -1, metadata: "" }];
    return this.#errorOf({ case: "commitOffsets", value: pb.CommitOffsetsCall.create({ group, offsets }) });
  }

  /** Stores the group's progress in a partition, with this many runs of waiting jobs. */
  progress(group: string, partition: number, runs = 0): string {
    const key = { group, topicId: this.topicId("emails"), partition };
    const progress = {
      ...key,
      end: 1000,
      reset: 0,
      leaderEpoch: this.partitions("emails")[partition]?.leaderEpoch ?? 0,
      write: 1,
      origin: undefined,
    };
    const starts = Array.from({ length: runs }, (_, at) => at);
    const blocks = [pb.ShareBlockRecord.create({ ...key, starts, lengths: starts.map(() => 1) })];
    const { reply } = this.command(1, { case: "writeShareProgress", value: { changes: [{ progress, blocks }] } });
    return errorName((reply.case === "writeShareProgress" ? reply.value.outcomes[0]?.errorCode : undefined) ?? -1);
  }

  delete(group: string): void {
    this.command(1, { case: "deleteGroups", value: { groups: [group] } });
  }

  /** A share group whose worker joins and leaves, and which is then deleted. */
  shortLived(group: string, meanwhile = (): void => {}): void {
    this.nowMs++;
    expect(this.worker(group)).toBe("NONE");
    meanwhile();
    this.worker(group, "one", -1);
    this.delete(group);
  }

  /** Sets a setting, or deletes it if there is no value.
   * @returns the error's message; empty on success */
  configure(group: string, name: string, value?: string): string {
    const operation = value === undefined ? pb.AlterOperation.ALTER_DELETE : pb.AlterOperation.ALTER_SET;
    const resources = [{ type: pb.ResourceType.RESOURCE_GROUP, name: group, replace: false, changes: [{ name, operation, value }] }];
    const { reply } = this.command(1, { case: "alterConfigs", value: { resources, validateOnly: false } });
    return (reply.case === "alterConfigs" ? reply.value.resources[0]?.errorMessage : undefined) ?? "the command was rejected";
  }

  startOf(group: string): string | undefined {
    return this.state.groupConfigs.of(group).get("share.auto.offset.reset");
  }

  history(group: string): number[] {
    const { reply } = this.command(1, { case: "groupHistory", value: { group } });
    return reply.case === "groupHistory" ? reply.value.events.map(({ number }) => number) : [];
  }
}

test("at group.max.count a new consumer group is rejected until another one is deleted, and known groups still take members", () => {
  const rig = new Rig({ groupMaxCount: 2 });
  rig.commit("dead");
  rig.consumer("dead");
  rig.consumer("dead", "one", -1);
  expect([rig.classic("live"), rig.classic("new"), rig.consumer("new")]).toEqual(["NONE", FULL, FULL]);
  expect(rig.message).toMatch(/has 2 consumer groups, and the limit is 2 \(group.max.count\).*ottla group delete/);
  expect([rig.classic("live"), rig.worker("jobs")]).toEqual(["NONE", "NONE"]);
  rig.delete("dead");
  expect(rig.consumer("new")).toBe("NONE");
});

test("groups that only commit count toward group.max.count, and known groups still commit and take members", () => {
  const rig = new Rig({ groupMaxCount: 2 });
  expect([rig.commit("a"), rig.commit("b"), rig.consumer("c"), rig.commit("c")]).toEqual(["NONE", "NONE", FULL, "POLICY_VIOLATION"]);
  expect(rig.message).toContain("ottla group delete --idle-for");
  expect([rig.commit("a"), rig.consumer("a")]).toEqual(["NONE", "NONE"]);
  rig.delete("b");
  expect(rig.commit("c")).toBe("NONE");
});

test("a controller with lower limits replays the log of a larger one, and the existing groups continue", () => {
  const large = new Rig({});
  for (const name of ["a", "b", "c"]) expect([large.commit(name), large.worker(`jobs-${name}`)]).toEqual(["NONE", "NONE"]);
  const small = new Rig({ groupMaxCount: 1, groupShareMaxCount: 1, offsetsMaxCount: 1 });
  for (const { records } of large.entries.slice(small.entries.length))
    small.entry((entry) => records.forEach(({ record }) => entry.write(record)));
  expect(small.state.facts()).toEqual(large.state.facts());
  // The sequence numbers of the replayed commands are taken.
  small.broker(1, 2);
  expect([small.commit("c"), small.consumer("c"), small.worker("jobs-c")]).toEqual(["NONE", "NONE", "NONE"]);
  expect([small.consumer("d"), small.worker("jobs-d")]).toEqual([FULL, FULL]);
});

test("at group.max.count a group without members and offsets makes room for a new one", () => {
  const rig = new Rig({ groupMaxCount: 1 });
  rig.consumer("old");
  rig.consumer("old", "one", -1);
  expect(rig.classic("new")).toBe("NONE");
});

test("at the limit of members no kind of group takes a new member, but members may rejoin", { tags: "slow" }, () => {
  const rig = new Rig(SMALL_NODE);
  for (let count = 3; count < 4000; count++) rig.worker(`others-${count % 100}`, `worker-${count}`);
  expect([rig.classic("a", "static"), rig.consumer("b"), rig.worker("c")]).toEqual(["NONE", "NONE", "NONE"]);
  expect([rig.classic("a"), rig.consumer("b", "two"), rig.worker("c", "two")]).toEqual([FULL, FULL, FULL]);
  expect(rig.message).toContain("have 4000 members, and the limit is 4000");
  expect([rig.classic("a", "static"), rig.consumer("b"), rig.worker("c")]).toEqual(["NONE", "NONE", "NONE"]);
  rig.worker("c", "one", -1);
  expect([rig.consumer("b", "two"), rig.consumer("b", "three")]).toEqual(["NONE", FULL]);
  // The previous controller has admitted this worker.
  expect(rig.worker("c", "running", 7)).toBe("NONE");
});

test("at group.share.max.count a new share group is rejected until another one is deleted", () => {
  const rig = new Rig({ groupShareMaxCount: 2 });
  expect([rig.worker("a"), rig.worker("b"), rig.worker("b", "one", -1), rig.worker("c")]).toEqual(["NONE", "NONE", "NONE", FULL]);
  expect(rig.message).toMatch(/has 2 share groups, and the limit is 2 \(group.share.max.count\).*ottla group delete/);
  expect(rig.startOf("c")).toBeUndefined();
  expect([rig.worker("a", "two"), rig.consumer("billing")]).toEqual(["NONE", "NONE"]);
  rig.delete("b");
  expect(rig.worker("c")).toBe("NONE");
});

test("a share group is created only if its progress fits, but existing groups store theirs beyond the limit", () => {
  const rig = new Rig({ groupShareMaxCount: 3 });
  // Of 60 entries, the subscription and the partition take one each, and the waiting jobs 55.
  expect([rig.worker("a"), rig.progress("a", 0, 55 * 16), rig.worker("b")]).toEqual(["NONE", "NONE", "NONE"]);
  expect(rig.worker("c")).toBe(FULL);
  expect(rig.message).toMatch(/has 58 entries, this group needs 3, and the limit is 60 .*ottla group delete/);
  expect([rig.progress("b", 0, 17), rig.progress("b", 1)]).toEqual(["NONE", "NONE"]);
  rig.worker("b", "one", -1);
  rig.delete("b");
  expect(rig.worker("c")).toBe("NONE");
});

test("only the most recently deleted share groups keep the settings that their first worker brought", { tags: "slow" }, () => {
  const rig = new Rig(SMALL_NODE);
  const kept = groupLimits(rig.config).deletedGroupSettings;
  rig.configure("in advance", "share.auto.offset.reset", "earliest");
  rig.configure("configured first", "share.order", "key");
  rig.shortLived("configured first");
  rig.shortLived("configured later", () => rig.configure("configured later", "share.order", "key"));
  rig.shortLived("confirmed", () => rig.configure("confirmed", "share.auto.offset.reset", "earliest"));
  rig.worker("running");
  rig.worker("deleted last");
  for (let count = 0; count < kept; count++) rig.shortLived(`job-${count}`);
  expect(rig.startOf("job-0")).toBe("earliest");
  rig.shortLived("deleted last");
  rig.shortLived("one more");
  expect([rig.startOf("job-0"), rig.startOf("job-1"), rig.startOf("job-2")]).toEqual([undefined, undefined, "earliest"]);
  const others = ["in advance", "configured first", "configured later", "confirmed", "running", "deleted last"];
  expect(others.filter((group) => rig.startOf(group) === undefined)).toEqual([]);
  expect(rig.state.groupConfigs.size).toBe(kept + others.length - 1);
});

test("at the limit of groups with settings an administrator is told how to make room, and workers still start", { tags: "slow" }, () => {
  const rig = new Rig(SMALL_NODE);
  rig.shortLived("not counted");
  for (let count = 0; count < 2000; count++) expect(rig.configure(`group-${count}`, "share.order", "key")).toBe("");
  expect(rig.configure("new", "share.order", "key")).toMatch(/2000 groups have settings.*: ottla group config group-0 --reset$/);
  expect([rig.worker("jobs"), rig.configure("group-1", "share.order", "none")]).toEqual(["NONE", ""]);
  expect(rig.configure("jobs", "share.order", "key")).toContain("the limit is 2000");
  rig.configure("group-0", "share.order");
  expect(rig.configure("jobs", "share.order", "key")).toBe("");
});

test("histories over their limit lose the events of the oldest empty groups first, and every group keeps its newest event", () => {
  const rig = new Rig({});
  for (const group of ["live", "older", "newer"]) {
    rig.nowMs++;
    rig.consumer(group);
    if (group !== "live") rig.consumer(group, "one", -1);
  }
  const histories = (): number[][] => ["live", "older", "newer"].map((group) => rig.history(group));
  const trimmedTo = (limit: number): number[][] => {
    rig.entry((entry) => trimHistories(entry, limit));
    return histories();
  };
  expect(trimmedTo(5)).toEqual([
    [1, 2],
    [1, 2, 3],
    [1, 2, 3],
  ]);
  expect(trimmedTo(4)).toEqual([[1, 2], [3], [1, 2, 3]]);
  expect(trimmedTo(0)).toEqual([[2], [3], [3]]);
  rig.consumer("older");
  expect(rig.history("older")).toEqual([3, 4, 5]);
  rig.delete("newer");
  expect([...rig.state.facts().keys()].filter((key) => key.includes("newer"))).toEqual([]);
});
