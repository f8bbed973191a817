import { type Ottla, ProtocolError } from "@ottla/client";
import { expect, test } from "vitest";
import { membersOf } from "./members.ts";

test("a deleted group has no members, and a broker that cannot describe groups gives null", async () => {
  const failing = (code: "GROUP_ID_NOT_FOUND" | "UNSUPPORTED_VERSION" | "REQUEST_TIMED_OUT"): Promise<unknown> => {
    const describeGroups = (): Promise<never> => Promise.reject(new ProtocolError(code, "Cannot describe the group"));
    return membersOf({ admin: () => ({ describeGroups }) } as unknown as Ottla, "p");
  };
  expect(await failing("GROUP_ID_NOT_FOUND")).toEqual([]);
  expect(await failing("UNSUPPORTED_VERSION")).toBeNull();
  await expect(failing("REQUEST_TIMED_OUT")).rejects.toThrow("Cannot describe the group");
});
