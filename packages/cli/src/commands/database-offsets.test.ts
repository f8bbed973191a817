import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

test("no command promises a replay to a group whose offsets are in a database", { tags: "slow" }, async () => {
  await using node = await TestNode.start();
  const run = async (...args: string[]) => {
    const { printed, code } = command(node, ...args);
    return { code: await code, ...printed };
  };
  const admin = node.ottla.admin();
  await admin.createTopic({ name: "clicks", partitions: 1 });
  for (const group of ["loader", "archiver"])
    await admin.commitGroupOffsets(group, [{ topic: "clicks", partition: 0, offset: 0, metadata: "@ottla/sql id 0 0" }]);
  const errors = expect.stringContaining("database.rewind(");

  const reset = ["group", "reset-offsets", "loader", "--all-topics", "--to-earliest", "--execute"];
  expect(await run(...reset)).toEqual({ code: 1, output: "", errors });
  expect(await run(...reset, "--force")).toMatchObject({ code: 0, errors });
  for (const deletion of [
    ["group", "delete", "loader"],
    ["group", "delete", "archiver", "--topic", "clicks"],
  ]) {
    expect(await run(...deletion)).toEqual({ code: 1, output: "", errors });
    expect(await run(...deletion, "--force")).toMatchObject({ code: 0 });
  }
});
