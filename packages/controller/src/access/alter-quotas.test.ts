import { errors, type pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Decisions } from "../commands/decisions.test.kit.ts";

const alice: pb.QuotaEntity = { type: "user", name: "alice" };

function alter(decisions: Decisions, change: Partial<pb.QuotaChange>, validateOnly = false): pb.Outcome | undefined {
  const changes = [{ entity: [alice], set: [], remove: [], ...change }];
  const { reply, errorCode, errorMessage } = decisions.command(1, { case: "alterQuotas", value: { changes, validateOnly } });
  return reply.case === "alterQuotas" ? reply.value.outcomes[0] : { errorCode, errorMessage };
}

function running(): Decisions {
  const decisions = new Decisions();
  decisions.broker(1, 1);
  return decisions;
}

test("values are set, replaced and removed one by one; an entity without any is gone", () => {
  const decisions = running();
  const values = (): unknown => decisions.state.quotas.get([alice])?.values;
  const set = (key: string, value: string) => alter(decisions, { set: [{ key, value }] });
  expect(set("producer_byte_rate", "1e6")).toMatchObject({ errorCode: 0 });
  expect(set("consumer_byte_rate", "0.5")).toMatchObject({ errorCode: 0 });
  expect(alter(decisions, { remove: ["producer_byte_rate"] }, true)).toMatchObject({ errorCode: 0 });
  expect(values()).toEqual([
    { key: "producer_byte_rate", value: "1000000" },
    { key: "consumer_byte_rate", value: "0.5" },
  ]);
  alter(decisions, { remove: ["producer_byte_rate"] });
  expect(values()).toEqual([{ key: "consumer_byte_rate", value: "0.5" }]);
  alter(decisions, { remove: ["consumer_byte_rate"] });
  expect(values()).toBeUndefined();
});

test.for<[string, Partial<pb.QuotaChange>, string]>([
  ["nobody", { entity: [] }, "a quota is for user, client-id, both, or ip"],
  ["an address and a user", { entity: [alice, { type: "ip", name: "::1" }] }, "a quota is for"],
  ["a network", { entity: [{ type: "ip", name: "10.0.0.0/8" }] }, '"10.0.0.0/8" is not an IP address'],
  ["a name of 1 025 characters", { entity: [{ type: "user", name: "x".repeat(1025) }] }, "1 to 1024 characters, not 1025"],
  [
    "connections of a user",
    { set: [{ key: "connection_creation_rate", value: "1" }] },
    'no quota "connection_creation_rate" for this entity',
  ],
  ["nothing", { set: [{ key: "producer_byte_rate", value: "0" }] }, 'above 0, not "0"'],
  ["endlessly much", { set: [{ key: "producer_byte_rate", value: "Infinity" }] }, "above 0"],
])("%s cannot be limited", ([, change, message]) => {
  const decisions = running();
  expect(alter(decisions, change)).toMatchObject({
    errorCode: errors.INVALID_REQUEST.code,
    errorMessage: expect.stringContaining(message),
  });
});
