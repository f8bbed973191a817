import { memoryHost } from "@ottla/host";
import { credentialChanges, type ErrorName, errors, type pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Decisions } from "../commands/decisions.test.kit.ts";

function alter(decisions: Decisions, ...changes: pb.CredentialChange[]): readonly pb.Outcome[] {
  const { reply, errorCode, errorMessage } = decisions.command(1, { case: "alterUsers", value: { changes } });
  return reply.case === "alterUsers" ? reply.value.outcomes : [{ errorCode, errorMessage }];
}

function running(): Decisions {
  const decisions = new Decisions();
  decisions.broker(1, 1);
  return decisions;
}

const [change] = await credentialChanges(memoryHost(), { user: "alice", password: "pencil" });
if (change === undefined) throw new Error("a password gives a credential for each mechanism");

test("a password is kept as keys that it cannot be computed from, until it is removed", () => {
  const decisions = running();
  expect(alter(decisions, change)).toEqual([{ errorCode: 0, errorMessage: "" }]);
  const kept = decisions.state.credentials.of("alice")?.get(1);
  expect(kept).toMatchObject({ iterations: 4096, salt: change.salt });
  expect(JSON.stringify(decisions.entries.at(-1)?.records)).not.toContain(JSON.stringify(change.saltedPassword));
  expect(alter(decisions, { ...change, remove: true })).toMatchObject([{ errorCode: 0 }]);
  expect(decisions.state.credentials.userCount).toBe(0);
});

test.for([
  { password: "pencil", iterations: 4096, isKept: true },
  { password: "crayon", iterations: 4096, isKept: false },
  { password: "pencil", iterations: 8192, isKept: false },
])("when $password is set with $iterations iterations, the stored credential is kept: $isKept", async ({ isKept, ...wanted }) => {
  const decisions = running();
  const host = memoryHost();
  const first = await credentialChanges(host, { user: "alice", password: "pencil" });
  alter(decisions, ...first);
  const stored = decisions.state.credentials.of("alice")?.get(1);
  expect(alter(decisions, ...(await credentialChanges(host, { user: "alice", ...wanted }, first)))).toMatchObject([
    { errorCode: 0 },
    { errorCode: 0 },
  ]);
  expect(decisions.state.credentials.of("alice")?.get(1) === stored).toBe(isKept);
});

test.each<[ErrorName, Partial<pb.CredentialChange>, string]>([
  ["UNACCEPTABLE_CREDENTIAL", { iterations: 4095 }, "4096 to 16384 are allowed"],
  ["UNACCEPTABLE_CREDENTIAL", { iterations: 16_385 }, "4096 to 16384 are allowed"],
  ["UNACCEPTABLE_CREDENTIAL", { saltedPassword: new Uint8Array(64) }, "has 64 bytes, not 32"],
  ["UNACCEPTABLE_CREDENTIAL", { salt: new Uint8Array() }, "its salt has 0 bytes"],
  ["UNACCEPTABLE_CREDENTIAL", { user: "" }, "must not be empty"],
  ["UNACCEPTABLE_CREDENTIAL", { user: "x".repeat(256) }, "at most 255 are allowed"],
  ["UNACCEPTABLE_CREDENTIAL", { user: "a\nb" }, "control character"],
  ["UNACCEPTABLE_CREDENTIAL", { user: "ANONYMOUS" }, "a special meaning in ACLs"],
  ["UNSUPPORTED_SASL_MECHANISM", { mechanism: 3 }, "1 (SCRAM-SHA-256) and 2 (SCRAM-SHA-512)"],
  ["RESOURCE_NOT_FOUND", { remove: true }, 'User "alice" has no credential for SCRAM-SHA-256'],
])("%s is the answer to %o", (error, fields, text) => {
  const decisions = running();
  const [outcome] = alter(decisions, { ...change, ...fields });
  expect(outcome).toMatchObject({ errorCode: errors[error].code, errorMessage: expect.stringContaining(text) });
  expect(decisions.state.credentials.userCount).toBe(0);
});

test("a credential that a request changes twice stays as it is, the others are changed", () => {
  const decisions = running();
  const outcomes = alter(decisions, change, { ...change, user: "bob" }, { ...change, remove: true });
  const { code } = errors.DUPLICATE_RESOURCE;
  expect(outcomes.map(({ errorCode }) => errorCode)).toEqual([code, 0, code]);
  expect([...decisions.state.credentials.users()]).toEqual(["bob"]);
});
