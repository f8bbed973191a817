import { type Ottla, ProtocolError } from "@ottla/client";
import { expect, test } from "vitest";
import { membersOf } from "./members.ts";

test("a deleted group has no members", async () => {
  const failing = (code: "GROUP_ID_NOT_FOUND" | "REQUEST_TIMED_OUT"): Promise<unknown> => {
    const describeGroups = (): Promise<never> => Promise.reject(new ProtocolError(code, "Cannot describe the group"));
    return membersOf({ admin: () => ({ describeGroups }) } as unknown as Ottla, "p");
  };
  expect(await failing("GROUP_ID_NOT_FOUND")).toEqual([]);
  await expect(failing("REQUEST_TIMED_OUT")).rejects.toThrow("Cannot describe the group");
});
