import type * as ours from "@ottla/kafkajs";
import type * as theirs from "kafkajs";
import { expectTypeOf, test } from "vitest";

test("the admin's type fits where that of kafkajs is expected, and a mock of theirs fits ours", () => {
  expectTypeOf<ours.Admin>().toExtend<theirs.Admin>();
  expectTypeOf<theirs.Admin>().toExtend<ours.Admin>();
});
