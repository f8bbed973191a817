// The limits that follow the memory of the active controller. Each is filled until it rejects an item.
import { memoryHost } from "@ottla/host";
import { nearLimits } from "@ottla/metadata";
import { accessOperations, credentialChanges, type pb, resourceTypes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { boundUsages } from "./bound-usages.ts";
import { Decisions } from "./commands/decisions.test.kit.ts";

const [credential] = await credentialChanges(memoryHost(), { user: "alice", password: "pencil" });
if (credential === undefined) throw new Error("a password gives a credential for each mechanism");

function smallCluster() {
  const decisions = new Decisions({ nodeMemoryBytes: 256 << 20, offsetsMaxCount: 40_000 });
  decisions.broker(1, 1);
  /** @returns the reason why the command's only item is rejected, or "" */
  const send = (command: pb.Command["command"]): string => {
    const { reply, errorMessage } = decisions.command(1, command);
    if (reply.case === "changeSchemas") return reply.value.message;
    if (reply.case === "commitOffsets") return reply.value.offsets[0]?.errorMessage ?? "";
    const hasOutcomes = reply.case === "alterUsers" || reply.case === "createAcls" || reply.case === "alterQuotas";
    return hasOutcomes ? (reply.value.outcomes[0]?.errorMessage ?? "") : errorMessage;
  };
  const warnings = () => nearLimits(boundUsages(decisions.state, { count: 0 }, decisions.config), 1);
  return { decisions, send, warnings };
}

function register(subject: string, text: string): pb.Command["command"] {
  const value = { type: "AVRO", text, references: [], id: undefined, version: undefined, guid: undefined };
  return { case: "changeSchemas", value: { subject, basis: "", change: { case: "register", value } } };
}

const acl = {
  resourceType: resourceTypes.topic,
  prefixed: false,
  principal: "User:a",
  host: "*",
  operation: accessOperations.read,
  deny: false,
};
const rate = { key: "producer_byte_rate", value: "1000" };

test.each<[name: string, fitting: number, item: (n: number) => pb.Command["command"]]>([
  ["users", 4_000, (n) => ({ case: "alterUsers", value: { changes: [{ ...credential, user: `user-${n}` }] } })],
  ["acls", 5_000, (n) => ({ case: "createAcls", value: { acls: [{ ...acl, resource: `t${n}` }], force: true, withIneffective: false } })],
  [
    "quotas",
    2_000,
    (n) => ({
      case: "alterQuotas",
      value: { changes: [{ entity: [{ type: "user", name: `u${n}` }], set: [rate], remove: [] }], validateOnly: false },
    }),
  ],
  ["schema_subjects", 2_000, (n) => register(`s${n}`, "one")],
  ["schema_versions", 10_000, (n) => register(`s${n % 1000}`, `text ${n}`)],
  ["schema_bytes", 8, (n) => register("s", String(n).repeat(1_000_000))],
])("a controller with 256 MB limits %s to what fits, and warns", (name, fitting, item) => {
  const { send, warnings } = smallCluster();
  for (let n = 0; n < fitting; n++) expect(send(item(n))).toBe("");
  expect(send(item(fitting))).toContain("more memory");
  expect(warnings()).toMatchObject([{ name }]);
});

test("once the metadata of offsets fills its limit, only new offsets with metadata are rejected", () => {
  const { decisions, send, warnings } = smallCluster();
  decisions.create({ name: "t", partitions: 1 });
  const commit = (group: string, length: number): string => {
    const offsets = [{ topicId: decisions.topicId("t"), partition: 0, offset: 1, leaderEpoch: -1, metadata: "m".repeat(length) }];
    return send({ case: "commitOffsets", value: { member: undefined, transaction: undefined, retentionMs: 0, group, offsets } });
  };
  // Short metadata is stored in blocks, and long metadata in a record of its own.
  for (let n = 0; n < 2_000; n++) expect(commit(`g${n}`, 4_000)).toBe("");
  for (let n = 0; n < 1_000; n++) expect(commit(`h${n}`, 1_000)).toBe("");
  for (let n = 0; n < 250; n++) expect(commit(`i${n}`, 4_000)).toBe("");
  expect(commit("new", 1_000)).toContain("ottla group delete");
  expect(warnings()).toContainEqual(expect.objectContaining({ name: "offset_metadata_bytes", used: 10_000_000 }));
  expect([commit("g0", 4_000), commit("plain", 0)]).toEqual(["", ""]);
  expect([commit("h0", 0), commit("new", 1_000)]).toEqual(["", ""]);
  decisions.nowMs += 8 * 86_400_000;
  expect(commit("after a week", 1_000)).toBe("");
});

test("a controller with 256 MB rejects more partitions than it could load again", () => {
  const { decisions, warnings } = smallCluster();
  decisions.create({ name: "many", partitions: 7_999 });
  expect(decisions.create({ name: "two", partitions: 2 })[0]?.errorMessage).toContain("the limit is 8000");
  expect(decisions.create({ name: "one", partitions: 1 })[0]?.errorMessage).toBe("");
  expect(warnings()).toMatchObject([{ name: "partitions" }]);
});
