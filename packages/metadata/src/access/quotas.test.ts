import { expect, test } from "vitest";
import { Quotas } from "./quotas.ts";

test("for a client with two principal names, the first name's quota wins over the second's, and both win over the default", () => {
  const quotas = new Quotas();
  const set = (name: string | undefined, value: string): void =>
    quotas.set({ entity: [{ type: "user", name }], values: [{ key: "producer_byte_rate", value }] });
  const limit = (): number | undefined => quotas.limitForClient("producer_byte_rate", "CN=a", "loader", "CN=b")?.perSecond;
  set(undefined, "1");
  expect(limit()).toBe(1);
  set("CN=b", "2");
  expect(limit()).toBe(2);
  set("CN=a", "3");
  expect(limit()).toBe(3);
});
