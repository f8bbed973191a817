import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Ottla, string, topic } from "@ottla/client";
import { run, type RunOptions, stream, tumbling } from "@ottla/streams";
import { describe, test } from "vitest";
import { bootstrap, isLong, uniqueName } from "./rig/cluster.ts";
import { countWords } from "./streams-program.ts";

/** The shortest that Kafka accepts by default. */
const SESSION_MS = 6_000;

async function programOn(partitions: number, outputConfigs: Readonly<Record<string, string>> = {}) {
  const id = uniqueName("streams");
  const [words, counted] = [`${id}-words`, `${id}-counted`];
  const directory = await mkdtemp(join(tmpdir(), "ottla-streams-"));
  const ottla = new Ottla({ bootstrap });
  const admin = ottla.admin();
  await admin.createTopics([
    { name: words, partitions, configs: { "retention.ms": "-1" } },
    { name: counted, partitions: 1, configs: { "retention.ms": "-1", ...outputConfigs } },
  ]);
  const producer = ottla.producer();
  return {
    id,
    words,
    counted,
    directory,
    admin,
    producer,
    send: (keys: readonly string[], value = "word") =>
      producer.sendAll(
        words,
        keys.map((key) => ({ key, value })),
      ),
    start: (name: string, options: Partial<RunOptions> = {}, program: Parameters<typeof run>[0] = countWords(id)) =>
      run(program, { bootstrap, id, stateDirectory: join(directory, name), sessionTimeoutMs: SESSION_MS, logger: false, ...options }),
    /** The values that each key has got in the output. */
    async results(): Promise<Record<string, string[]>> {
      await using consumer = ottla.consumer({ assign: [counted], until: "end" });
      const found: Record<string, string[]> = {};
      for await (const { key, value } of consumer) (found[String(key)] ??= []).push(String(value));
      return found;
    },
    async [Symbol.asyncDispose]() {
      await ottla.close();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

const upTo = (last: number): string[] => Array.from({ length: last }, (_, at) => String(at + 1));

describe.concurrent("a stream program", () => {
  test("moves tasks to a new process once it has their state, answers queries for them, and takes them back", async ({ expect }) => {
    await using rig = await programOn(4);
    const keys = "abcdefghijkl".split("");
    const counts = countWords(rig.id);
    const options = { standbys: 1, listen: 0 };
    await using one = await rig.start("one", options, counts);
    let rounds = 0;
    const sendRound = async (): Promise<void> => {
      rounds++;
      await rig.send(keys);
    };
    await sendRound();
    await using other = await rig.start("other", options, counts);
    const shares = async (): Promise<number[]> => {
      await sendRound();
      return [one, other].map(({ status }) => status.partitions.length);
    };
    await expect.poll(shares).toEqual([2, 2]);
    const queried = (): Promise<unknown[]> => Promise.all(keys.map((key) => one.store(counts).get(key)));
    await expect.poll(queried).toEqual(keys.map(() => rounds));
    await other.close();
    const [group] = await rig.admin.describeGroups([rig.id]);
    expect(group?.members).toHaveLength(1);
    await sendRound();
    await expect.poll(() => rig.results()).toEqual(Object.fromEntries(keys.map((key) => [key, upTo(rounds)])));
  });

  test("continues where it was after its group is gone, and still knows which records are late", async ({ expect }) => {
    await using rig = await programOn(1);
    const perMinute = stream(topic(rig.words, string()))
      .groupBy((word) => word)
      .window(tumbling("1m", { grace: 0 }))
      .count({ name: "counts" });
    const program = perMinute.to(rig.counted);
    const all = async (): Promise<string[]> => Object.values(await rig.results()).flat();
    await rig.producer.send(rig.words, { value: "a", timestamp: 600_000_000 });
    {
      await using _ = await rig.start("one", {}, program);
      await expect.poll(all).toEqual(["1"]);
    }
    await rig.admin.deleteGroups([rig.id]);
    await rig.producer.sendAll(
      rig.words,
      [1_000, 600_000_001].map((timestamp) => ({ value: "a", timestamp })),
    );
    await using app = await rig.start("other", {}, program);
    await expect.poll(all).toEqual(["1", "2"]);
    expect(app.status.dropped).toEqual({ late: 1 });
  });

  test("skips a result that is larger than max.message.bytes of its topic", async ({ expect }) => {
    await using rig = await programOn(1, { "max.message.bytes": "2000" });
    await rig.send(["large"], "x".repeat(3_000));
    await rig.send(["small"]);
    await using app = await rig.start("one", { onError: "skip" }, stream(topic(rig.words, string())).to(topic(rig.counted, string())));
    await expect.poll(() => rig.results()).toEqual({ small: ["word"] });
    expect(app.status.dropped).toEqual({ failed: 1 });
  });

  test("reads the topics of its new version, although the group remembers the assignment of its instanceId", async ({ expect }) => {
    await using rig = await programOn(1);
    const more = `${rig.id}-more`;
    await rig.admin.createTopic({ name: more, partitions: 1 });
    const copy = (name: string) => stream(topic(name, string())).to(topic(rig.counted, string()));
    const options = { instanceId: "one", sessionTimeoutMs: 45_000 };
    await (await rig.start("one", options, copy(rig.words))).close();
    await rig.producer.send(more, { key: "a", value: "more" });
    await using _ = await rig.start("one", options, copy(more));
    await expect.poll(() => rig.results()).toEqual({ a: ["more"] });
  });

  test.for(isLong ? ["exactly-once", "at-least-once"] : ["exactly-once"])(
    "%s: a process that was paused until another had its partitions writes nothing old when it goes on",
    async (guarantee, { expect }) => {
      await using rig = await programOn(1);
      const args = [bootstrap, rig.id, join(rig.directory, "paused"), guarantee, String(SESSION_MS)];
      const paused = fork(fileURLToPath(new URL("streams-process.ts", import.meta.url)), args, {
        execArgv: ["--import", "tsx", "--conditions=ottla-source"],
      });
      const exited = once(paused, "exit");
      try {
        await Promise.race([once(paused, "message"), exited]);
        await rig.send(["a"]);
        await expect.poll(() => rig.results()).toEqual({ a: upTo(1) });
        await rig.send(["a"], "pause");
        await using _ = await rig.start("other", { guarantee: guarantee as RunOptions["guarantee"] & string });
        await rig.send(["a"]);
        await expect.poll(() => rig.results()).toEqual({ a: upTo(3) });
        paused.kill("SIGCONT");
        await expect.poll(async () => (await rig.admin.describeGroups([rig.id]))[0]?.members.length).toBe(2);
        await rig.send(["a"]);
        await expect.poll(() => rig.results()).toEqual({ a: upTo(4) });
      } finally {
        paused.kill("SIGKILL");
        await exited;
      }
    },
  );
});
