import { expect, test } from "vitest";
import { messageOf } from "./message-of.ts";

test("the message of an AggregateError without a message lists those of its parts, each once", () => {
  const refused = (address: string) => new Error(`connect ECONNREFUSED ${address}:9093`);
  const parts = [refused("::1"), refused("127.0.0.1"), refused("127.0.0.1")];
  expect(messageOf(new AggregateError(parts))).toBe("connect ECONNREFUSED ::1:9093, connect ECONNREFUSED 127.0.0.1:9093");
  expect(messageOf(new AggregateError(parts, "all failed"))).toBe("all failed");
  expect([messageOf(new TypeError()), messageOf("text")]).toEqual(["TypeError", "text"]);
});
