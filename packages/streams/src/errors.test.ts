import { traitsOf } from "@ottla/client/internal";
import { expect, test } from "vitest";
import { MissingTopicError } from "./errors.ts";

test("the command in the error creates every missing topic", () => {
  expect(new MissingTopicError(["orders", "customers"], traitsOf("grpc")).message).toMatch(/: ottla topic create orders customers$/);
  expect(new MissingTopicError(["orders", "customers"], traitsOf("kafka")).message).toContain(
    'admin.createTopics([{ name: "orders" }, { name: "customers" }])',
  );
});
