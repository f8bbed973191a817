// What the `ottla` command does over Kafka's protocol, on Apache Kafka and on Ottla's Kafka listener alike.
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { expect, test, vi } from "vitest";
import { run } from "../../../packages/cli/src/program.ts";
import { temporaryDirectory } from "../../command/ottla.ts";

interface Result {
  readonly code: number;
  readonly output: string;
  readonly errors: string;
}

/** Runs the command in this process. */
export async function runCommand(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<Result> {
  const printed = { output: "", errors: "" };
  const terminal = {
    interactive: false,
    write: async (text: string | Uint8Array) => void (printed.output += Buffer.from(text).toString()),
    error: (text: string) => void (printed.errors += text),
  };
  const code = await run(args, { terminal, env, signal: new AbortController().signal });
  return { code, ...printed };
}

const UNKNOWN_VALUE = /(^|\s)-1\b|undefined|NaN|1969-12-31/;
/** A topic's id is random text, which may spell "NaN". */
const TOPIC_ID = /(?<![\w-])[\w-]{22}(?![\w-])/g;

export function commandScenarios(bootstrap: () => string): void {
  const attempt = (line: string): Promise<Result> => runCommand([...line.split(" "), "-b", bootstrap(), "--protocol", "kafka"]);
  /** The output of a command that succeeds, with single blanks between columns. */
  const ottla = async (line: string): Promise<string> => {
    const { code, output, errors } = await attempt(line);
    expect({ line, code, errors }).toMatchObject({ line, code: 0 });
    expect(output.replaceAll(TOPIC_ID, "ID")).not.toMatch(UNKNOWN_VALUE);
    return output.replaceAll(/^ +/gm, "").replaceAll(/ +/g, " ");
  };
  const unique = (prefix: string): string => `${prefix}-${randomBytes(4).toString("hex")}`;
  /** A topic with the values a, b and c in its only partition. */
  const filledTopic = async (): Promise<string> => {
    const topic = unique("command");
    await using directory = await temporaryDirectory();
    await writeFile(join(directory.path, "lines"), "a\nb\nc\n");
    await ottla(`topic create ${topic} -p 1 -c retention.ms=86400000`);
    await ottla(`produce ${topic} --file ${join(directory.path, "lines")}`);
    return topic;
  };

  test("topics are created, filled, described, altered, trimmed and deleted", async () => {
    const topic = await filledTopic();
    expect((await runCommand(["consume", topic, "-b", bootstrap()])).output).toBe("a\nb\nc\n");
    expect(await ottla("topic list")).toContain(`${topic} 1 `);
    expect(await ottla(`topic trim ${topic} --before 1`)).toContain(`${topic} 0 1\n`);
    expect(await ottla(`topic describe ${topic}`)).toMatch(/retention.ms=86400000\n.*\n0 .* 1 3 \d+ B\nAt most 2 records\n/);
    const [described] = JSON.parse(await ottla(`topic describe ${topic} --json`));
    expect(described.partitions).toMatchObject([{ start: 1, end: 3, minInSync: expect.any(Number) }]);
    expect(await ottla(`offsets topic ${topic}`)).toContain("0 1 3 2\n");
    expect(await ottla(`config alter --topic ${topic} --set retention.ms=90000000`)).toContain("retention.ms 90000000 topic\n");
    expect((await attempt("config describe --node 77")).errors).toContain("Broker 77 is not live");
    expect(await ottla(`topic alter ${topic} --partitions 2`)).toMatch(/\n1 .* 0 0 /);
    expect(JSON.parse(await ottla(`partition list ${topic} --json`))).toHaveLength(2);
    expect(await ottla(`topic delete ${topic}`)).toContain("deleted");
  });

  test("topics are listed by name, and described in the order given", async () => {
    const prefix = unique("order");
    const names = ["a", "b", "c", "d"].map((letter) => `${prefix}-${letter}`);
    for (const name of names) await ottla(`topic create ${name} -p 1`);
    const namesIn = async (line: string): Promise<string[]> =>
      (JSON.parse(await ottla(`${line} --json`)) as { name: string }[]).map(({ name }) => name).filter((name) => name.startsWith(prefix));
    // A broker may not know the new topics yet.
    await vi.waitFor(async () => {
      expect(await namesIn("topic list")).toEqual(names);
      expect(await namesIn(`topic describe ${names.toReversed().join(" ")}`)).toEqual(names.toReversed());
    }, 20_000);
    await ottla(`topic delete ${names.join(" ")}`);
  });

  test("a group reads, shows its lag, and is reset and deleted", async () => {
    const [topic, group] = [await filledTopic(), unique("billing")];
    expect(await ottla(`consume ${topic} --group ${group} --count 1`)).toBe("a\n");
    expect(await ottla(`group describe ${group}`)).toMatch(new RegExp(`2 offsets behind\n.*\n${topic} 0 1 3 2 `));
    expect(JSON.parse(await ottla(`group describe ${group} --json`))).toMatchObject([{ partitions: [{ lag: 2 }] }]);
    expect(await ottla(`group offsets ${group}`)).toContain(`${topic} 0 1 3 2 -\n`);
    expect(await ottla("group list --behind")).toContain(`${group} Empty 0 1 2 -\n`);
    expect(await ottla(`group reset-offsets ${group} --all-topics --to-latest --execute`)).toContain(`${topic} 0 1 3 +2\n`);
    expect(await ottla(`group delete ${group}`)).toContain("deleted");
  });

  test("capture --kafka saves committed records with their exact bytes", async () => {
    const topic = unique("captured");
    await using client = new Ottla({ bootstrap: bootstrap(), protocol: "kafka" });
    await client.admin().createTopic({ name: topic, partitions: 1 });
    await using producer = client.producer({ transactionalId: topic });
    const aborted = producer.transaction(async (tx) => {
      await tx.send(topic, { value: "aborted" });
      throw new Error("out of tea");
    });
    await expect(aborted).rejects.toThrow("out of tea");
    await client.producer().sendAll(topic, [
      { key: "ann", value: '{"total":12}', headers: { source: "shop" } },
      { key: "ann", value: null },
    ]);
    // Kafka writes the marker of a transaction a moment after it has responded.
    await vi.waitFor(async () => {
      const { output } = await runCommand(["capture", topic, "--kafka", bootstrap()]);
      const lines = output.trimEnd().split("\n");
      expect(lines.map((line) => JSON.parse(line))).toMatchObject([{ key: "ann", headers: [["source", "shop"]] }, { value: null }]);
    }, 30_000);
  });

  test("what only Ottla has is rejected by name, before anything is changed", async () => {
    const topic = await filledTopic();
    for (const [line, name] of [
      [`topic alter ${topic} --partitions 5 --replication-factor 1`, "--replication-factor of ottla topic alter"],
      [`partition reassign ${topic} 0 --to 1 --rate 1MiB`, "--rate of ottla partition reassign"],
      ["group history billing", "ottla group history"],
      ["acl explain ann topic:orders", "ottla acl explain"],
      ["broker drain 1", "ottla broker drain"],
      ["controller add 7", "ottla controller add"],
      ["cluster events", "ottla cluster events"],
      ["cluster check", "ottla cluster check"],
      ["cluster rolling-restart false 1", "ottla cluster rolling-restart"],
    ] as const)
      expect(await attempt(line)).toMatchObject({ code: 1, errors: expect.stringContaining(`Cannot use ${name} over the Kafka protocol`) });
    expect(await ottla("topic list")).toContain(`${topic} 1 `);
  });
}
