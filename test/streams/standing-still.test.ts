import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json, Ottla, string, topic } from "@ottla/client";
import { type Logger, nodeHost, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { run, stream } from "@ottla/streams";
import { expect, test } from "vitest";

const DAY_MS = 86_400_000;
const letters = topic("letters", string());

/** A program that has counted one letter and was closed, on a node whose days can pass at once. */
async function stopped() {
  const directory = await mkdtemp(join(tmpdir(), "ottla-still-"));
  const host = nodeHost();
  let aheadMs = 0;
  const node = await Node.start({
    config: {
      "data.dir": join(directory, "data"),
      listeners: "127.0.0.1:0",
      "grpc.listeners": "127.0.0.1:0",
      "http.listeners": "",
    },
    host: { ...host, clock: { ...host.clock, wallMs: () => host.clock.wallMs() + aheadMs } },
    logger: silentLogger,
  });
  const ottla = new Ottla({ bootstrap: node.bootstrap, logger: silentLogger });
  const admin = ottla.admin();
  await admin.createTopic({ name: letters.name, partitions: 1 });
  const counts = stream(letters).group().count({ name: "counts", codec: json() });
  const told: string[] = [];
  const logger: Logger = { ...silentLogger, error: (_, text) => void told.push(text) };
  const start = () => run(counts, { bootstrap: node.bootstrap, id: "counting", stateDirectory: join(directory, "state"), logger });
  const send = () => ottla.producer().send(letters, { key: "a", value: "" });
  await send();
  {
    await using app = await start();
    await expect.poll(() => app.store(counts).get("a")).toBe(1);
  }
  return {
    admin,
    counts,
    send,
    start,
    told,
    async passDays(days: number): Promise<void> {
      await admin.commitGroupOffsets("other", [{ topic: letters.name, partition: 0, offset: 0 }]);
      aheadMs += days * DAY_MS;
      // A full cluster may remove the offsets of an unused group.
      const unused = async () => (await admin.listGroups()).flatMap((each) => (each.unused ? each.group : []));
      await expect.poll(unused).toEqual(["other"]);
    },
    async [Symbol.asyncDispose]() {
      await ottla.close();
      await node.close();
      await host.network.close();
      await rm(directory, { recursive: true });
    },
  };
}

test("a program that was stopped for longer than the offset retention continues where it was", async () => {
  await using rig = await stopped();
  await rig.passDays(30);
  await rig.send();
  await using app = await rig.start();
  await expect.poll(() => app.store(rig.counts).get("a")).toBe(2);
});

test("offsets that an earlier version committed no longer expire once the program has started, even without new records", async () => {
  await using rig = await stopped();
  const place = { topic: letters.name, partition: 0 };
  await rig.admin.commitGroupOffsets("counting", [{ ...place, offset: 1, metadata: "for seven days" }]);
  {
    await using _ = await rig.start();
    await expect
      .poll(() => rig.admin.fetchGroupOffsets("counting"))
      .toMatchObject([{ ...place, offset: 1, metadata: "streams-state=results" }]);
  }
  await rig.passDays(30);
  await rig.send();
  await using app = await rig.start();
  await expect.poll(() => app.store(rig.counts).get("a")).toBe(2);
});

test("a program whose group offsets are gone does not start, and continues after the offset reset that the error suggests", async () => {
  await using rig = await stopped();
  await rig.admin.deleteGroups(["counting"]);
  await rig.send();
  const refusal =
    /^Cannot continue program "counting": .*process all records a second time.*reset-offsets counting --topic letters --to-datetime (\S+)$/;
  const { message } = await rig.start().then(
    () => new Error("it has started"),
    (error: Error) => error,
  );
  expect(message).toMatch(refusal);
  const timestamp = Date.parse(refusal.exec(message)?.[1] ?? "");
  await rig.admin.resetGroupOffsets("counting", [{ topic: letters.name, partition: 0 }], { timestamp });
  await using app = await rig.start();
  await expect.poll(() => app.store(rig.counts).get("a")).toBe(2);
});

test("a topic that was made anew while the program stood still is read from its beginning", async () => {
  await using rig = await stopped();
  await rig.admin.deleteTopics([letters.name]);
  await rig.admin.createTopic({ name: letters.name, partitions: 1 });
  await rig.send();
  await using app = await rig.start();
  await expect.poll(() => app.store(rig.counts).get("a")).toBe(2);
});

test("a program logs the input records that were deleted while it was stopped", async () => {
  await using rig = await stopped();
  for (let count = 0; count < 3; count++) await rig.send();
  await rig.admin.deleteRecords([{ topic: letters.name, partition: 0, before: 3 }]);
  await using app = await rig.start();
  await expect.poll(() => rig.told).toEqual([expect.stringMatching(/^offsets 1 to 2 of letters-0 were deleted before group "counting"/)]);
  await expect.poll(() => app.store(rig.counts).get("a")).toBe(2);
});
