import { string } from "@ottla/client";
import { stream, tumbling } from "@ottla/streams";
import { describe, expect, test } from "vitest";
import { PROTOCOLS, simulated } from "./simulated.test.kit.ts";

const HOUR_MS = 3_600_000;
const counts = stream("in", string())
  .groupBy((letter) => letter)
  .count({ name: "counts" })
  .to("out");

test.each(PROTOCOLS)("over %s, a program runs although the broker's clock is two hours behind its own", (protocol) =>
  simulated({ protocol, clockAheadMs: 2 * HOUR_MS }, async (s) => {
    // A window after a repartition topic makes the program publish its progress.
    const windows = stream("in", string())
      .groupBy((letter) => letter)
      .window(tumbling("1m"))
      .count()
      .to("out");
    await using app = await s.start(windows);
    await s.send({ value: "a" });
    await s.wait(1_000);
    expect([app.status.state, s.logged, await s.values()]).toEqual(["running", [], ["1"]]);
  }),
);

describe.each(PROTOCOLS)("over %s, on a cluster that auto-creates topics", (protocol) => {
  test.each(["p-counts-changelog", "p-counts-input"])("a program ends when %s is deleted, and does not create it again", (name) =>
    simulated({ protocol }, async (s) => {
      await using app = await s.start(counts);
      await s.send({ value: "a" });
      await s.wait(1_000);
      await s.ottla.admin().deleteTopics([name]);
      await s.send({ value: "a" });
      await expect(Promise.race([app.finished, s.wait(150_000)])).rejects.toMatchObject({ name: "LostTopicError", topic: name });
      expect(await s.ottla.admin().listTopics()).not.toContain(name);
    }),
  );

  test("a program that has nothing to write warns once that it cannot check its changelog", () =>
    simulated({ protocol }, async (s) => {
      await using _ = await s.start(counts);
      await s.wait(1_000);
      await s.ottla.admin().deleteTopics(["p-counts-changelog"]);
      await s.wait(60_000);
      expect(s.logged).toEqual([expect.stringMatching(/cannot check.*p-counts-changelog/)]);
    }));

  test("a program ends when its changelog is created again, even if it has nothing to write", () =>
    simulated({ protocol }, async (s) => {
      const name = "p-counts-changelog";
      await using app = await s.start(counts);
      await s.send({ value: "a" });
      await s.wait(1_000);
      await s.ottla.admin().deleteTopics([name]);
      await s.ottla.admin().createTopic({ name, partitions: 2 });
      await expect(Promise.race([app.finished, s.wait(30_000)])).rejects.toMatchObject({ name: "LostTopicError", topic: name });
    }));
});

test("a deleted copy of the offsets comes back compacted, and the program continues", () =>
  simulated({ protocol: "kafka" }, async (s) => {
    await using _ = await s.start(counts);
    await s.send({ value: "a" });
    await s.wait(1_000);
    await s.ottla.admin().deleteTopics(["p-task-offsets"]);
    await s.send({ value: "a" });
    await s.wait(45_000);
    expect(await s.values()).toEqual(["1", "2"]);
    const [described] = await s.ottla.admin().describeConfigs([{ topic: "p-task-offsets" }], { names: ["cleanup.policy"] });
    expect(described?.configs[0]?.value).toBe("compact");
  }));

test("a program whose group was deleted continues from its saved copy of the offsets, and warns that an offset reset may be lost", () =>
  simulated({ protocol: "kafka" }, async (s) => {
    const runOnce = async (): Promise<void> => {
      await using _ = await s.start(counts);
      await s.send({ value: "a", partition: 0 });
      await s.wait(1_000);
    };
    await runOnce();
    expect(s.logged).toEqual([]);
    await s.ottla.admin().deleteGroups(["p"]);
    await runOnce();
    expect(await s.values()).toEqual(["1", "2"]);
    expect(s.logged).toEqual([expect.stringMatching(/offsets of .*in-0.* have expired.*reset them again/)]);
  }));

test("an offset reset survives the deletion of the group once the program has started, even without a record to process", () =>
  simulated({ protocol: "kafka" }, async (s) => {
    const runOnce = async (): Promise<void> => {
      await using _ = await s.start(stream("in", string()).to("out"));
      await s.wait(1_000);
    };
    await runOnce();
    await s.send({ value: "skipped", partition: 0 });
    await s.ottla.admin().commitGroupOffsets("p", [{ topic: "in", partition: 0, offset: 1 }]);
    await runOnce();
    await s.ottla.admin().deleteGroups(["p"]);
    await s.send({ value: "next", partition: 0 });
    await runOnce();
    expect(await s.values()).toEqual([expect.stringContaining("next")]);
  }));
