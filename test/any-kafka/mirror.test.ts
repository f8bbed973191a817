import { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { temporaryDirectory } from "../command/ottla.ts";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { command } from "../rigs/node-process.ts";
import { Programs } from "../rigs/programs.ts";
import { bootstrap, createTopic, uniqueName } from "./rig/cluster.ts";
import { runCommand } from "./rig/command-scenarios.ts";
import { readAll, valuesOf } from "./rig/read.ts";

test("ottla mirror moves committed records and a group with their offsets, and copies later records back", async () => {
  const topic = await createTopic("mirrored");
  const group = uniqueName("mirrored");
  await using directory = await temporaryDirectory();
  await using nodes = await ClusterProcesses.start({ directory: directory.path, nodes: 1 });
  await using programs = new Programs(directory.path);
  await using kafka = new Ottla({ bootstrap, logger: false });
  await using ottla = new Ottla({ bootstrap: nodes.bootstrap, logger: false });
  const forth = ["--from", bootstrap, "--to", nodes.bootstrap.join(), "--topics", topic];
  const back = ["--from", nodes.bootstrap.join(), "--to", bootstrap, "--topics", topic];

  const producer = kafka.producer({ transactionalId: uniqueName("mirrored") });
  const aborted = producer.transaction(async (transaction) => {
    await transaction.send(topic, { value: "aborted" });
    throw new Error("abort");
  });
  await expect(aborted).rejects.toThrow("abort");
  const { offset } = await producer.transaction((transaction) => transaction.send(topic, { value: "old" }));
  await kafka.admin().commitGroupOffsets(group, [{ topic, partition: 0, offset }]);

  // The quotas in this Kafka belong to other tests.
  programs.spawn(process.execPath, { name: "mirror", args: [command, "mirror", "start", "--no-acls", ...forth], onExit: "fail" });
  await programs.until("the copy of the group", async () => (await ottla.admin().fetchGroupOffsets(group)).length > 0);
  expect(await ottla.admin().fetchGroupOffsets(group)).toMatchObject([{ topic, offset }]);

  const tooLong = group.padEnd(300, "x");
  await kafka.admin().commitGroupOffsets(tooLong, [{ topic, partition: 0, offset }]);
  expect((await runCommand(["mirror", "status", "--no-acls", ...forth])).output).toContain(`--exclude-groups ${tooLong}`);
  expect(await runCommand(["mirror", "finish", "--no-acls", "--exclude-groups", tooLong, "--quiet-for", "100ms", ...forth])).toMatchObject({
    code: 0,
    output: expect.stringContaining("Made 1 topic writable."),
  });
  expect(await runCommand(["mirror", "verify", ...forth])).toMatchObject({ code: 0, errors: "" });
  expect((await readAll(ottla, topic)).map((record) => [record.offset, String(record.value)])).toEqual([[offset, "old"]]);

  await ottla.producer().send(topic, { value: "new" });
  expect(await runCommand(["mirror", "back", ...back])).toMatchObject({ code: 0, errors: "" });
  await expect.poll(async () => valuesOf(await readAll(kafka, topic))).toEqual(["old", "new"]);
  await expect.poll(async () => (await runCommand(["mirror", "status", "--no-acls", ...forth])).output).toMatch(/copied back +0/);
});
