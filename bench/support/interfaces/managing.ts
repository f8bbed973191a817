// The commands that manage topics, groups and schemas. `commands.ts` has those that import and export records.
import { writeFile } from "node:fs/promises";
import { command } from "../../../test/rigs/node-process.ts";
import { capture } from "../run-ottla.ts";
import { configsOf } from "./admin.ts";
import { PLAIN_COMMAND, PROGRAM } from "./commands.ts";
import { register, schemaRequest } from "./registry.ts";
import { counted } from "./streams.ts";
import type { Entry, Side, Trial } from "./trial.ts";

interface Task {
  /** The arguments of the command that follow its name. */
  readonly ours: readonly string[];
  /** The arguments of the plain program. */
  readonly plain: readonly string[];
  readonly done: (output: string) => readonly string[] | Promise<readonly string[]>;
}

function managed(name: string, counts: Entry["counts"], prepare: (trial: Trial) => Promise<Task>): Entry {
  const side =
    (args: (task: Task, bootstrap: string) => string[]): Side =>
    async (trial) => {
      const task = await prepare(trial);
      return task.done(await trial.time(() => capture(process.execPath, args(task, trial.node.bootstrap.join(",")), { isQuiet: true })));
    };
  return {
    name: `command: ${name}`,
    beside: PROGRAM,
    counts,
    ours: side(({ ours }, bootstrap) => [command, ...name.split(" "), ...ours, "--json", "--bootstrap", bootstrap]),
    plain: side(({ plain }, bootstrap) => [PLAIN_COMMAND, bootstrap, ...plain]),
  };
}

function admin(method: string, ...args: unknown[]): string[] {
  return adminCalls([method, ...args]);
}

function adminCalls(...calls: (readonly [method: string, ...args: unknown[]])[]): string[] {
  return ["admin", ...calls.map((call) => JSON.stringify(call))];
}

/** Takes as a side's result the distinct matches of the pattern in its output, with white space removed. */
function printed(pattern: RegExp): Task["done"] {
  return (output) => [...new Set(output.replaceAll(/\s/g, "").match(pattern))];
}

/** A command on a new topic that holds the trial's records. */
function onTopic(name: string, counts: Entry["counts"], task: (trial: Trial, topic: string) => Task): Entry {
  return managed(name, counts, async (trial) => {
    const topic = await trial.topic();
    await trial.ottla.producer().sendAll(topic, trial.records());
    return task(trial, topic);
  });
}

/** A command on a subject that has two versions. A file holds a third. */
function onSubject(name: string, args: (file: string) => string[], path: (subject: string) => string, done: Task["done"]): Entry {
  const entry = managed(name, [1], async ({ id, url, path: file }) => {
    const [registry, subject, body] = [`${url}/registry`, `${id}-value`, schemaRequest("third")];
    for (const version of ["first", "second"]) await register(registry, subject, version);
    await writeFile(`${file}.avsc`, JSON.parse(body).schema);
    const ours = args(`${file}.avsc`);
    return {
      ours: [id, ...ours, "--registry", registry],
      plain: ["http", `${registry}/${path(subject)}`, ...(ours.length > 0 ? [body] : [])],
      done,
    };
  });
  return { ...entry, ignoresPartitions: true };
}

function created(trial: Trial, names: string[]): Task["done"] {
  trial.defer(() => trial.ottla.admin().deleteTopics(names));
  return async () => (await trial.ottla.admin().describeTopics(names)).map(({ partitions }) => String(partitions.length));
}

/** A command on a stream application that has stopped. The plain program is given the names of what it deletes. */
function onApplication(action: "reset" | "remove"): Entry {
  return managed(`streams ${action}`, [100], async (trial) => {
    const [{ id }, client] = [trial, trial.ottla.admin()];
    await (await counted(trial)).app.close();
    // Lists only the application's internal topics. The names of the trial's input and output topics have a digit after the id.
    const topics = async (): Promise<string[]> => (await client.listTopics()).filter((name) => new RegExp(`^${id}-\\D`).test(name));
    const settings = async (): Promise<string[]> =>
      (await client.describeGroupConfigs(id)).flatMap(({ name, source }) => (source === "group" ? name : []));
    const unset = action === "remove" ? (await settings()).map((name) => [name, null]) : [];
    return {
      ours: [id, "--execute"],
      plain: adminCalls(
        ["deleteGroups", [id]],
        ...(unset.length > 0 ? [["alterGroupConfigs", id, Object.fromEntries(unset)] as const] : []),
        ["deleteTopics", await topics()],
      ),
      done: async () => [
        `${(await client.fetchGroupOffsets(id)).length} offsets and ${(await topics()).length} topics are left`,
        ...(await settings()),
      ],
    };
  });
}

const INPUTS = /"orders-\d+-\d+"/g;
const PARTITIONS = /"partition":\d+/g;

export const managing: Entry[] = [
  managed("topic create", [1], async (trial) => ({
    ours: [trial.id, "--partitions", String(trial.partitions)],
    plain: admin("createTopic", { name: trial.id, partitions: trial.partitions }),
    done: created(trial, [trial.id]),
  })),
  managed("topic list", [20_000], (trial) => trial.input().then(() => ({ ours: [], plain: admin("listTopics"), done: printed(INPUTS) }))),
  managed("topic describe", [20_000], async (trial) => {
    const topic = await trial.input();
    return { ours: [topic], plain: admin("describeTopics", [topic]), done: printed(PARTITIONS) };
  }),
  onTopic("topic alter", [20_000], (trial, topic) => ({
    ours: [topic, "--set", "retention.ms=1d"],
    plain: admin("alterConfigs", [{ resource: { topic }, set: { "retention.ms": "86400000" } }]),
    done: () => configsOf(trial, topic),
  })),
  onTopic("topic trim", [20_000], (trial, topic) => ({
    ours: [topic, "--before", "end"],
    plain: admin(
      "deleteRecords",
      trial.partitionsOf(topic).map((each) => ({ ...each, before: "end" })),
    ),
    done: async () => [`${(await trial.stored(topic)).length} records are left`],
  })),
  managed("topic delete", [1], async ({ ottla, id, partitions }) => {
    await ottla.admin().createTopic({ name: id, partitions });
    return { ours: [id], plain: admin("deleteTopics", [id]), done: async () => [String((await ottla.admin().listTopics()).includes(id))] };
  }),
  managed("topic send-back", [10, 500], async (trial) => {
    const [topic, failed, records] = [await trial.topic(), await trial.topic(), trial.records()];
    await trial.ottla.producer().sendAll(topic, records);
    await trial.ottla.consumer({ group: trial.id, topics: [topic], until: "end" }).run({
      concurrency: 200,
      order: "key",
      retry: { attempts: 1 },
      deadLetterTopic: failed,
      eachRecord: () => Promise.reject(new Error("This order cannot be shipped")),
    });
    const done = async (): Promise<string[]> => {
      const topics = [topic, `ottla-sent-back.${trial.id}.${topic}`];
      const again = await Array.fromAsync(trial.ottla.consumer({ group: trial.id, topics, count: trial.count }));
      return again.map(({ value }) => String(value));
    };
    return { ours: [failed], plain: ["copy", failed, topic], done };
  }),
  managed("group describe", [20_000], async (trial) => {
    const group = await trial.groupBehind(await trial.input());
    return { ours: [group], plain: admin("groupLag", group), done: printed(PARTITIONS) };
  }),
  managed("group reset-offsets", [20_000], async (trial) => {
    const topic = await trial.input();
    const group = await trial.groupBehind(topic);
    return {
      ours: [group, "--topic", topic, "--to-latest", "--execute"],
      plain: admin("resetGroupOffsets", group, trial.partitionsOf(topic), "end"),
      done: async () => (await trial.ottla.admin().fetchGroupOffsets(group)).map(({ partition, offset }) => `${partition} ${offset}`),
    };
  }),
  onApplication("reset"),
  onApplication("remove"),
  // The input is a number of topics.
  managed("apply", [1, 5], async (trial) => {
    const topics = Array.from({ length: trial.count }, (_, at) => ({ name: `${trial.id}-${at}`, partitions: trial.partitions }));
    await writeFile(`${trial.path}.json`, JSON.stringify({ topics }));
    return {
      ours: [`${trial.path}.json`, "--registry", `${trial.url}/registry`],
      plain: admin("createTopics", topics),
      done: created(
        trial,
        topics.map(({ name }) => name),
      ),
    };
  }),
  managed("export", [20_000], (trial) =>
    trial.input().then(() => ({ ours: ["--registry", `${trial.url}/registry`], plain: admin("listTopics"), done: printed(INPUTS) })),
  ),
  onSubject(
    "schema register",
    (file) => [file],
    (subject) => `subjects/${subject}/versions`,
    printed(/"id":\d+/g),
  ),
  onSubject(
    "schema check",
    (file) => [file],
    (subject) => `compatibility/subjects/${subject}/versions/latest`,
    printed(/(?<=compatible":)\w+/gi),
  ),
  onSubject(
    "schema diff",
    () => [],
    (subject) => `subjects/${subject}/versions/latest`,
    printed(/second/g),
  ),
  onSubject(
    "schema pull",
    () => [],
    (subject) => `subjects/${subject}/versions/latest`,
    printed(/second/g),
  ),
  managed("schema infer", [100], async (trial) => {
    const topic = await trial.input();
    return { ours: [topic], plain: ["fields", topic], done: printed(/\b(id|customer|total|note)\b/g) };
  }),
];
