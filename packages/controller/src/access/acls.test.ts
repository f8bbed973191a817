import { accessOperations, ALL_OPERATIONS, errors, type pb, resourceTypes } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { Decisions } from "../commands/decisions.test.kit.ts";

const { alter, describe, read, write } = accessOperations;
const { cluster, group, topic } = resourceTypes;

function rule(changes: Partial<pb.Acl> = {}): pb.Acl {
  return {
    resourceType: topic,
    resource: "orders",
    prefixed: false,
    principal: "User:alice",
    host: "*",
    operation: read,
    deny: false,
    ...changes,
  };
}

const administrator = rule({ resourceType: cluster, resource: "kafka-cluster", principal: "User:admin", operation: alter });
const everything: pb.AclFilter = {
  resourceType: undefined,
  resource: undefined,
  patternType: 1,
  principal: undefined,
  host: undefined,
  operation: undefined,
  deny: undefined,
};

function running(config: Partial<NodeConfig> = {}): Decisions {
  const decisions = new Decisions(config);
  decisions.broker(1, 1);
  return decisions;
}

function create(
  decisions: Decisions,
  acls: readonly pb.Acl[],
  options: { force?: boolean; by?: string; alias?: string; withIneffective?: boolean } = {},
): readonly pb.Outcome[] {
  const { force = false, by, alias, withIneffective = false } = options;
  const requester = by === undefined ? {} : { requester: { principal: by, clientId: "", host: "10.0.0.7", alias, reader: undefined } };
  const { reply, errorCode, errorMessage } = decisions.command(
    1,
    { case: "createAcls", value: { acls: [...acls], force, withIneffective } },
    requester,
  );
  return reply.case === "createAcls" ? reply.value.outcomes : [{ errorCode, errorMessage }];
}

function remove(decisions: Decisions, filter: Partial<pb.AclFilter>, options: Partial<pb.DeleteAclsCall> = {}): pb.DeletedAcls | undefined {
  const value = { filters: [{ ...everything, ...filter }], force: false, validateOnly: false, ...options };
  const { reply } = decisions.command(1, { case: "deleteAcls", value });
  return reply.case === "deleteAcls" ? reply.value.results[0] : undefined;
}

const kept = ({ state }: Decisions): pb.Acl[] => [...state.acls.all()];

test("rules are added once, and each that is refused leaves the others alone", () => {
  const decisions = running();
  const outcomes = create(decisions, [rule(), rule({ resource: "" }), rule(), rule({ operation: write })]);
  expect(outcomes.map(({ errorCode }) => errorCode)).toEqual([0, errors.INVALID_REQUEST.code, 0, 0]);
  expect(kept(decisions)).toEqual([rule(), rule({ operation: write })]);
  const before = decisions.entries.length;
  create(decisions, [rule()]);
  expect(decisions.entries[before]?.records).toEqual([]);
});

test.for<[string, Partial<pb.Acl>, string]>([
  ["an unknown type", { resourceType: 9 }, "There is no resource type 9"],
  [
    "writing to a group",
    { resourceType: group, operation: write },
    "The operation write does not apply to a group; valid operations are all, read, delete, describe",
  ],
  ["an empty name", { resource: "" }, "use * for all resources of a type"],
  ["a star for a prefix", { resource: "orders-*" }, "begin with orders-, use that prefix with the pattern type PREFIXED"],
  ["a star as a prefix", { resource: "*", prefixed: true }, "for all topics, use * with the pattern type LITERAL"],
  ["an impossible topic", { resource: "my orders" }, 'No topic can have the name "my orders"'],
  ["a long name", { resourceType: group, resource: "x".repeat(1025) }, "at most 1024 characters, not 1025"],
  ["another cluster", { resourceType: cluster, operation: alter }, "The cluster's only name is kafka-cluster"],
  ["a principal without a type", { principal: "alice" }, 'A principal must be User:NAME, or User:* for everybody, not "alice"'],
  ["a long principal", { principal: `User:${"x".repeat(10_000)}` }, "at most 1024 characters, not 10005"],
  ["a host's name", { host: "example.org" }, "a network such as 10.0.0.0/8"],
  ["a network without end", { host: "10.0.0.0/33" }, "10.0.0.0/33"],
])("a rule with %s is refused", ([, changes, message]) => {
  const decisions = running();
  expect(create(decisions, [rule(changes)])[0]).toMatchObject({
    errorCode: errors.INVALID_REQUEST.code,
    errorMessage: expect.stringContaining(message),
  });
  expect(kept(decisions)).toEqual([]);
});

test("Kafka's tools may keep rules that have no effect, such as those of another cluster", () => {
  const decisions = running();
  const rules = [
    rule({ host: "example.org" }),
    rule({ principal: "Group:staff" }),
    rule({ resource: "my orders" }),
    rule({ resourceType: group, operation: write }),
  ];
  expect(create(decisions, rules, { withIneffective: true }).map(({ errorCode }) => errorCode)).toEqual([0, 0, 0, 0]);
  expect(kept(decisions)).toEqual(rules);
  const wrong = [rule({ principal: "alice" }), rule({ resource: "" }), rule({ operation: 99 }), rule({ resourceType: cluster })];
  const { code } = errors.INVALID_REQUEST;
  expect(create(decisions, wrong, { withIneffective: true }).map(({ errorCode }) => errorCode)).toEqual(wrong.map(() => code));
});

test("filters find rules as in Kafka", () => {
  const literal = rule();
  const wild = rule({ resource: "*", principal: "User:bob" });
  const prefixed = rule({ resource: "ord", prefixed: true, operation: ALL_OPERATIONS });
  const elsewhere = rule({ resourceType: group, resource: "orders", host: "10.0.0.0/8", deny: true });
  const decisions = running();
  create(decisions, [literal, wild, prefixed, elsewhere]);
  const found = (filter: Partial<pb.AclFilter>): unknown => remove(decisions, filter, { validateOnly: true })?.acls;
  const [any, match, exactly, prefix] = [1, 2, 3, 4];
  expect(found({})).toEqual([literal, wild, prefixed, elsewhere]);
  expect(found({ resourceType: topic, resource: "orders", patternType: match })).toEqual([literal, wild, prefixed]);
  expect(found({ resource: "orders", patternType: any })).toEqual([literal, elsewhere]);
  expect(found({ resource: "ord", patternType: prefix })).toEqual([prefixed]);
  expect(found({ patternType: exactly, principal: "User:bob" })).toEqual([wild]);
  expect(found({ host: "10.0.0.0/8" })).toEqual([elsewhere]);
  expect(found({ deny: false, operation: read })).toEqual([literal, wild]);
  expect(found({ ...literal, patternType: exactly })).toEqual([literal]);
  expect(found({ ...literal, patternType: prefix })).toEqual([]);
  expect(kept(decisions)).toHaveLength(4);
  expect(remove(decisions, { resourceType: topic })?.acls).toEqual([literal, wild, prefixed]);
  expect(kept(decisions)).toEqual([elsewhere]);
});

test("an ACL change that would leave nobody able to change ACLs is rejected unless it is forced", () => {
  const decisions = running({ authorizerClassName: "acl" });
  create(decisions, [administrator, rule()]);
  const refused = (command: RegExp): object => ({ errorCode: errors.POLICY_VIOLATION.code, errorMessage: expect.stringMatching(command) });
  expect(remove(decisions, {})).toMatchObject({ ...refused(/ottla acl remove allow \w+ alter cluster --force$/), acls: [] });
  const lockout = rule({ resourceType: cluster, resource: "kafka-cluster", principal: "User:*", operation: ALL_OPERATIONS, deny: true });
  expect(create(decisions, [lockout])[0]).toMatchObject(refused(/ottla acl deny \S+ all cluster --force$/));
  expect(
    create(decisions, [
      { ...lockout, principal: "User:bob" },
      { ...lockout, host: "10.0.0.0/8" },
    ]),
  ).toEqual([
    { errorCode: 0, errorMessage: "" },
    { errorCode: 0, errorMessage: "" },
  ]);
  expect(kept(decisions)).toHaveLength(4);
  expect(remove(decisions, {}, { force: true })?.acls).toHaveLength(4);
  expect(kept(decisions)).toEqual([]);
});

test("with a super user, or without an authorizer, every rule can go", () => {
  for (const config of [{ authorizerClassName: "acl", superUsers: ["User:root"] }, {}] as const) {
    const decisions = running(config);
    create(decisions, [administrator]);
    expect(remove(decisions, {})).toMatchObject({ errorCode: 0, acls: [administrator] });
  }
});

test("with allow.everyone.if.no.acl.found, the first rule about the cluster may not lock everybody out", () => {
  const decisions = running({ authorizerClassName: "acl", allowEveryoneIfNoAclFound: true });
  expect(create(decisions, [{ ...administrator, operation: describe }])[0]?.errorCode).toBe(errors.POLICY_VIOLATION.code);
  expect(create(decisions, [administrator, { ...administrator, operation: describe }]).map(({ errorCode }) => errorCode)).toEqual([0, 0]);
});

test("the controllers check the right to change rules themselves", () => {
  const decisions = running({ authorizerClassName: "acl", superUsers: ["User:root"] });
  const refused = { errorCode: errors.CLUSTER_AUTHORIZATION_FAILED.code };
  expect(create(decisions, [rule()], { by: "User:alice" })[0]).toMatchObject(refused);
  expect(create(decisions, [rule()], { by: "" })[0]).toMatchObject(refused);
  expect(create(decisions, [{ ...administrator, principal: "User:alice" }], { by: "User:root" })[0]).toMatchObject({ errorCode: 0 });
  expect(create(decisions, [rule()], { by: "User:alice" })[0]).toMatchObject({ errorCode: 0 });
});

test("the controllers check ACLs against both principal names of a client, and a deny for either name wins", () => {
  const decisions = running({ authorizerClassName: "acl", superUsers: ["User:root"] });
  const byAlice = { by: "User:CN=a", alias: "User:CN=b" };
  create(decisions, [{ ...administrator, principal: "User:CN=b" }], { by: "User:root" });
  expect(create(decisions, [rule()], byAlice)[0]).toMatchObject({ errorCode: 0 });
  create(decisions, [{ ...administrator, principal: "User:CN=a", deny: true }], { by: "User:root" });
  expect(create(decisions, [rule()], byAlice)[0]).toMatchObject({ errorCode: errors.CLUSTER_AUTHORIZATION_FAILED.code });
});
