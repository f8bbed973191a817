import { join } from "node:path";
import { json, string, topic } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import { run, stream } from "@ottla/streams";
import { TestNode } from "@ottla/testbed";
import { describe, expect, onTestFinished, test } from "vitest";
import { command } from "../../packages/cli/src/commands/command.test.kit.ts";

const orders = topic("sales-orders", string());

describe.each([
  ["Ottla", undefined],
  ["Kafka", "kafka-3.6"],
] as const)("on %s", (_, imitation) => {
  /** A node on which applications count the records of a topic whose name begins like their own topics. */
  async function shop(settings = {}) {
    const node = await TestNode.start(settings, imitation);
    onTestFinished(() => node[Symbol.asyncDispose]());
    const { ottla, bootstrap, directory } = node;
    const admin = ottla.admin();
    await admin.createTopics([orders.name, "totals-of-sales", "totals-of-sales-v2"].map((name) => ({ name, partitions: 1 })));
    const warnings: string[] = [];
    const logger: Logger = { ...silentLogger, warn: (_, text) => void warnings.push(text) };
    const totalsOf = (id: string) => topic(`totals-of-${id}`, json<number>());
    const start = (id: string) => {
      const totals = stream(orders).groupBy(() => "all");
      return run(totals.count().to(totalsOf(id)), { bootstrap, id, stateDirectory: join(directory, "state"), logger });
    };
    return {
      admin,
      start,
      warnings,
      producer: ottla.producer(),
      order: () => ottla.producer().send(orders, { value: "order" }),
      /** Runs the application until its output has this many totals. */
      async totals(id: string, count: number): Promise<unknown[]> {
        await using _ = await start(id);
        const found: unknown[] = [];
        for await (const { value } of ottla.consumer({ assign: [totalsOf(id)], offsetReset: "earliest", count })) found.push(value);
        return found;
      },
      async cli(...args: string[]): Promise<{ code: number; text: string }> {
        const { code, printed } = command(node, ...args);
        return { code: await code, text: printed.output + printed.errors };
      },
    };
  }

  test("streams remove deletes the topics and the group of one stopped application, and can be repeated", { tags: "slow" }, async () => {
    const { admin, cli, order, start, totals } = await shop();
    await order();
    await totals("sales-v2", 1);
    const before = await admin.listTopics();
    await totals("sales", 1);
    {
      await using _ = await start("sales");
      expect(await cli("streams", "remove", "sales", "--execute")).toEqual({ code: 1, text: expect.stringContaining("is running") });
    }
    const { text } = await cli("streams", "remove", "sales");
    expect(text).toMatch(/sales-count-sales-orders-changelog.*sales-program.*Nothing was deleted.*--execute/s);
    expect(await admin.listTopics()).toContain("sales-program");
    // An earlier attempt has stopped halfway.
    await admin.deleteGroups(["sales"]);
    await admin.deleteTopics(["sales-count-sales-orders-input"]);
    for (let attempt = 0; attempt < 2; attempt++) expect((await cli("streams", "remove", "sales", "--execute")).code).toBe(0);
    expect((await admin.listTopics()).toSorted()).toEqual(before.toSorted());
    await order();
    expect(await totals("sales-v2", 2)).toEqual([1, 2]);
  });

  test("after streams reset, the original of a dead letter that was sent back counts without its copy", { tags: "slow" }, async () => {
    const { admin, cli, order, producer, totals } = await shop();
    await order();
    await totals("sales", 1);
    const origin = { topic: orders.name, partition: "0", offset: "0", group: "sales" };
    const headers = Object.fromEntries(Object.entries(origin).map(([name, value]) => [`dead-letter.${name}`, value]));
    await producer.send("failed", { value: "order", headers });
    expect((await cli("topic", "send-back", "failed")).code).toBe(0);
    expect(await totals("sales", 2)).toEqual([1, 2]);
    expect((await cli("streams", "reset", "sales", "--execute")).code).toBe(0);
    await order();
    expect(await totals("sales", 4)).toEqual([1, 2, 1, 2]);
    expect(await admin.fetchGroupOffsets("sales")).not.toContainEqual(
      expect.objectContaining({ topic: "ottla-sent-back.sales.sales-orders" }),
    );
  });

  test("streams reset keeps the group's offsets if the cluster does not delete topics", { tags: "slow" }, async () => {
    const { admin, cli, order, totals } = await shop({ "delete.topic.enable": false });
    await order();
    await totals("sales", 1);
    expect(await cli("streams", "reset", "sales", "--execute")).toEqual({ code: 1, text: expect.stringContaining("delete.topic.enable") });
    expect(await admin.listGroups()).toMatchObject([{ group: "sales" }]);
  });

  test("a rewind of the group is refused, and streams reset counts from zero despite the local state", { tags: "slow" }, async () => {
    const { cli, order, totals } = await shop();
    await Promise.all([order(), order()]);
    await totals("sales", 2);
    const rewind = await cli("group", "reset-offsets", "sales", "--all-topics", "--to-earliest", "--execute");
    expect(rewind).toEqual({ code: 1, text: expect.stringContaining("ottla streams reset sales") });
    expect((await cli("streams", "reset", "sales", "--execute")).code).toBe(0);
    expect(await totals("sales", 4)).toEqual([1, 2, 1, 2]);
  });

  test(
    "a rewind with another tool is an error: Ottla refuses it, and on Kafka the application does not start",
    { tags: "slow" },
    async () => {
      const { admin, order, start, totals } = await shop();
      await order();
      await totals("sales", 1);
      // As Kafka's tools commit. The node that imitates Kafka accepts the rewind only with a leader epoch.
      const offset = { topic: orders.name, partition: 0, offset: 0, metadata: "", leaderEpoch: imitation === undefined ? -1 : 0 };
      const rewind = admin.commitGroupOffsets("sales", [offset], { force: true });
      if (imitation === undefined) await expect(rewind).rejects.toThrow("ottla streams reset sales");
      else await expect(rewind.then(() => start("sales"))).rejects.toThrow(/^Cannot continue.*moved back from 1 to 0/);
    },
  );

  test("after records were skipped, a rewind is still refused, and force undoes the skip", { tags: "slow" }, async () => {
    const { admin, cli, order, totals } = await shop();
    await order();
    await totals("sales", 1);
    await order();
    const reset = (...flags: string[]) => cli("group", "reset-offsets", "sales", "--topic", orders.name, ...flags, "--execute");
    expect((await reset("--to-latest")).code).toBe(0);
    expect(await reset("--to-earliest")).toEqual({ code: 1, text: expect.stringContaining("ottla streams reset sales") });
    await expect(admin.commitGroupOffsets("sales", [{ topic: orders.name, partition: 0, offset: 0 }])).rejects.toThrow("twice");
    expect((await reset("--to-offset", "1", "--force")).code).toBe(0);
    expect(await totals("sales", 2)).toEqual([1, 2]);
  });

  test("an application warns of no skip that an operator has made with Ottla's tools", { tags: "slow" }, async () => {
    const { admin, order, start, totals, warnings } = await shop();
    await order();
    await totals("sales", 1);
    await order();
    await admin.resetGroupOffsets("sales", [orders.name], "end");
    await using _ = await start("sales");
    expect(warnings).toEqual([]);
  });

  test("an application continues without its lost changelog after the steps that its error names", { tags: "slow" }, async () => {
    const { admin, cli, order, start, totals } = await shop();
    await order();
    await totals("sales", 1);
    await admin.deleteTopics(["sales-count-sales-orders-changelog"]);
    const message = await start("sales").then(String, String);
    const [, list = "", reset = ""] = /delete "(.*)", run ottla (.*), and restart/.exec(message) ?? [];
    await admin.deleteTopics([list]);
    expect((await cli(...reset.split(" "), "--execute")).code).toBe(0);
    await order();
    expect(await totals("sales", 2)).toEqual([1, 1]);
  });

  test("an application that has lost all its topics does not start until it is reset", { tags: "slow" }, async () => {
    const { admin, cli, order, start, totals } = await shop();
    await order();
    await totals("sales-v2", 1);
    await admin.deleteTopics((await admin.listTopics()).filter((name) => name.startsWith("sales-v2")));
    for (let attempt = 0; attempt < 2; attempt++) await expect(start("sales-v2")).rejects.toMatchObject({ name: "LostTopicError" });
    expect((await cli("streams", "reset", "sales-v2", "--execute")).code).toBe(0);
    await order();
    expect(await totals("sales-v2", 3)).toEqual([1, 1, 2]);
  });

  test("streams remove leaves a consumer's group and a user's topic alone, whatever their names", { tags: "slow" }, async () => {
    const { admin, cli, producer } = await shop();
    await admin.createTopic({ name: "loyalty-program", partitions: 1 });
    await producer.send("loyalty-program", { key: "ann", value: '{"points":5}' });
    await admin.commitGroupOffsets("loyalty", [{ topic: "loyalty-program", partition: 0, offset: 1 }]);
    expect(await cli("streams", "remove", "loyalty", "--execute")).toEqual({
      code: 1,
      text: expect.stringContaining("not a stream application"),
    });
    expect(await admin.fetchGroupOffsets("loyalty")).toHaveLength(1);
  });
});
