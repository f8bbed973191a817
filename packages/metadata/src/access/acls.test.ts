import { accessOperations, ALL_OPERATIONS, resourceTypes, type pb } from "@ottla/protocol";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Acls, type AuthorizationRequest } from "./acls.ts";
import { decideAccess, decideAll, decideAny, type AccessPolicy } from "./decide.ts";

const { read, write, create, delete: remove, alter, describe, describeConfigs, alterConfigs } = accessOperations;
const { topic, group } = resourceTypes;
const strict: AccessPolicy = { superUsers: new Set(["User:root"]), allowWithoutAcl: false };

function rule(changes: Partial<pb.Acl>): pb.Acl {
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

function ask(changes: Partial<AuthorizationRequest> = {}): AuthorizationRequest {
  return { principal: "User:alice", host: "10.1.2.3", operation: read, resourceType: topic, resource: "orders", ...changes };
}

function acls(...rules: pb.Acl[]): Acls {
  const all = new Acls();
  for (const each of rules) all.set(each);
  return all;
}

test("nobody may do anything without a rule, but super users may do everything", () => {
  expect(decideAccess(acls(), strict, ask())).toEqual({ allowed: false, by: "noAclForResource", acl: null });
  expect(decideAccess(acls(rule({ principal: "User:*", deny: true })), strict, ask({ principal: "User:root" })).allowed).toBe(true);
});

test("a rule that denies wins over every rule that allows", () => {
  const denied = rule({ principal: "User:*", resource: "ord", prefixed: true, deny: true });
  const all = acls(rule({}), rule({ resource: "*" }), denied);
  expect(decideAccess(all, strict, ask())).toEqual({ allowed: false, by: "acl", acl: denied });
  expect(decideAccess(all, strict, ask({ resource: "others" })).allowed).toBe(true);
});

test("reading, writing, deleting and altering include describing; denying them does not deny describing", () => {
  for (const operation of [read, write, remove, alter])
    expect(decideAccess(acls(rule({ operation })), strict, ask({ operation: describe })).allowed, String(operation)).toBe(true);
  expect(decideAccess(acls(rule({ operation: create })), strict, ask({ operation: describe })).allowed).toBe(false);
  expect(decideAccess(acls(rule({ operation: alterConfigs })), strict, ask({ operation: describeConfigs })).allowed).toBe(true);
  const readDenied = acls(rule({ operation: ALL_OPERATIONS }), rule({ operation: read, deny: true }));
  expect(decideAccess(readDenied, strict, ask({ operation: describe })).allowed).toBe(true);
  expect(decideAccess(readDenied, strict, ask({ operation: read })).allowed).toBe(false);
});

test.each([
  ["10.0.0.0/8", "10.255.0.1", true],
  ["10.0.0.0/8", "11.0.0.1", false],
  ["10.0.0.0/8", "::ffff:10.0.0.1", true],
  ["10.1.2.3", "10.1.2.3", true],
  ["fd00::/8", "fd12:3456::1", true],
  ["fd00::/8", "fe80::1", false],
  ["0:0:0:0:0:0:0:1", "::1", true],
  ["0.0.0.0/0", "::1", false],
  ["example.org", "10.1.2.3", false],
])("a rule for the host %s decides about a client at %s: %s", (host, client, expected) => {
  expect(decideAccess(acls(rule({ host })), strict, ask({ host: client })).allowed).toBe(expected);
});

test("with allow.everyone.if.no.acl.found, everybody may access a resource that has no ACL", () => {
  const open = { ...strict, allowWithoutAcl: true };
  const all = acls(rule({ principal: "User:bob" }));
  expect(decideAccess(all, open, ask({ resource: "others" })).allowed).toBe(true);
  expect(decideAccess(all, open, ask())).toEqual({ allowed: false, by: "noAclForClient", acl: null });
  all.delete(rule({ principal: "User:bob" }));
  expect(decideAccess(all, open, ask()).allowed).toBe(true);
});

test("a client may write to any topic at all only if some allowed name is not denied by another rule", () => {
  const question = { principal: "User:alice", host: "10.1.2.3", operation: write, resourceType: topic };
  const allowed = rule({ operation: write, resource: "ord", prefixed: true });
  const may = (...rules: pb.Acl[]): boolean => decideAny(acls(...rules), strict, question);
  expect(may()).toBe(false);
  expect(may(allowed)).toBe(true);
  expect(may(allowed, rule({ operation: write, deny: true, resource: "ord" }))).toBe(true);
  expect(may(allowed, rule({ operation: write, deny: true, resource: "orders", prefixed: true }))).toBe(true);
  expect(may(allowed, rule({ operation: write, deny: true, resource: "o", prefixed: true }))).toBe(false);
  expect(may(allowed, rule({ operation: write, deny: true, resource: "*" }))).toBe(false);
  expect(may(rule({ operation: write }), rule({ operation: write, deny: true }))).toBe(false);
  expect(may(rule({ operation: write, principal: "User:bob" }))).toBe(false);
});

test("a client may read all topics only if no rule makes an exception", () => {
  const [everything, lenient] = [rule({ resource: "*" }), { ...strict, allowWithoutAcl: true }];
  const may = (policy: AccessPolicy, ...rules: pb.Acl[]): boolean => decideAll(acls(...rules), policy, ask());
  expect(may(strict, rule({}))).toBe(false);
  expect(may(strict, everything)).toBe(true);
  expect(may(strict, everything, rule({ deny: true }))).toBe(false);
  expect(may(strict, everything, rule({ deny: true, prefixed: true }))).toBe(false);
  expect(may(strict, everything, rule({ deny: true, principal: "User:bob" }))).toBe(true);
  expect(may(strict, everything, rule({ deny: true, operation: write }))).toBe(true);
  expect(may(lenient, rule({}))).toBe(true);
  expect(may(lenient, rule({ principal: "User:bob" }))).toBe(false);
});

/** Kafka's decision, written as a loop over all rules. */
function decideByLoop(rules: readonly pb.Acl[], { superUsers, allowWithoutAcl }: AccessPolicy, question: AuthorizationRequest): boolean {
  if (superUsers.has(question.principal)) return true;
  const about = rules.filter(
    ({ resourceType, resource, prefixed }) =>
      resourceType === question.resourceType &&
      (prefixed ? question.resource.startsWith(resource) : resource === "*" || resource === question.resource),
  );
  if (about.length === 0) return allowWithoutAcl;
  const implied =
    question.operation === describe ? [read, write, remove, alter] : question.operation === describeConfigs ? [alterConfigs] : [];
  const matching = about.filter(
    ({ principal, host, operation, deny }) =>
      (principal === "User:*" || principal === question.principal) &&
      (host === "*" || host === question.host) &&
      (operation === ALL_OPERATIONS || operation === question.operation || (!deny && implied.some((stronger) => stronger === operation))),
  );
  return matching.length > 0 && !matching.some(({ deny }) => deny);
}

test("rules are found as by a loop over all of them, also after changes", { tags: "slow" }, async () => {
  const names = fc.constantFrom("*", "a", "ab", "abc", "b", "ba");
  const principals = fc.constantFrom("User:alice", "User:bob", "User:root");
  const operations = fc.constantFrom(read, write, create, remove, alter, describe, describeConfigs, alterConfigs);
  const hosts = fc.constantFrom("10.0.0.1", "10.0.0.2");
  const anyRule = fc.record({
    resourceType: fc.constantFrom(topic, group),
    resource: names,
    prefixed: fc.boolean(),
    principal: fc.oneof(principals, fc.constant("User:*")),
    host: fc.oneof(hosts, fc.constant("*")),
    operation: fc.oneof(operations, fc.constant(ALL_OPERATIONS)),
    deny: fc.boolean(),
  });
  const question = fc.record({
    principal: principals,
    host: hosts,
    operation: operations,
    resourceType: fc.constantFrom(topic, group),
    resource: fc.constantFrom("a", "ab", "abc", "abcd", "b", "c"),
  });
  const changes = fc.array(fc.record({ acl: anyRule, removed: fc.boolean() }), { maxLength: 30 });
  await fc.assert(
    fc.property(changes, fc.array(question, { minLength: 5, maxLength: 20 }), fc.boolean(), (steps, questions, allowWithoutAcl) => {
      const indexed = new Acls();
      for (const { acl } of steps) indexed.set(acl);
      for (const { acl, removed } of steps) if (removed) indexed.delete(acl);
      const policy = { ...strict, allowWithoutAcl };
      for (const each of questions)
        expect(decideAccess(indexed, policy, each).allowed).toBe(decideByLoop([...indexed.all()], policy, each));
    }),
    { numRuns: 500 },
  );
});
