import { expect, test } from "vitest";
import { entranceOf } from "./entrance.ts";
import { uniformSight } from "./sight.ts";

const anonymous = { user: null, hasRights: true, mustLogIn: false };
const [nothing, some, all] = [uniformSight("none", false), uniformSight("some", false), uniformSight("all", true)];

test.each([
  ["a node without security", { ...anonymous, hasRights: false }, undefined, null, "pages"],
  ["a user without any permission", { ...anonymous, user: "User:ann" }, nothing, null, "pages"],
  ["a node that requires a login", { ...anonymous, mustLogIn: true }, undefined, "skipped", "login"],
  ["a visitor whose permissions are not known yet", anonymous, undefined, null, "loading"],
  ["a visitor who may see nothing", anonymous, nothing, "skipped", "login"],
  ["a visitor who may see something", anonymous, some, null, "optional-login"],
  ["a visitor who has skipped the login", anonymous, some, "skipped", "pages"],
  ["a visitor who may see everything", anonymous, all, null, "pages"],
  ["a visitor who wants to log in all the same", anonymous, all, "wanted", "optional-login"],
] as const)("the entrance for %s", (_, visitor, sight, choice, expected) => {
  expect(entranceOf(visitor, sight, choice)).toBe(expected);
});
