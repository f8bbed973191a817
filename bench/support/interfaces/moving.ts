// The commands that move topics and schemas from one cluster to another. The CPU time includes that of both clusters.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { command, type NodeProcess } from "../../../test/rigs/node-process.ts";
import { threadsCpuMs } from "../process-usage.ts";
import { capture } from "../run-ottla.ts";
import { PLAIN_COMMAND, PROGRAM } from "./commands.ts";
import { call } from "./http.ts";
import { register } from "./registry.ts";
import { type Entry, type Side, startNode, Trial } from "./trial.ts";

const PLAIN_MOVING = fileURLToPath(new URL("plain-moving.mjs", import.meta.url));
/** The `--quiet-for` of `mirror finish`. Its default of five seconds would hide the work of both sides. */
const QUIET_MS = 250;

/** All mirrors share one target, which ends with this process. */
let target: Promise<NodeProcess> | undefined;

/** Creates a second trial, whose clients connect to the given node. It ends with the given trial. */
function on(node: NodeProcess, trial: Trial): Trial {
  const other = new Trial({ node, directory: trial.path }, trial.count, trial.partitions);
  trial.defer(() => other[Symbol.asyncDispose]());
  return other;
}

function run(args: readonly string[]): Promise<string> {
  return capture(process.execPath, args, { isQuiet: true });
}

/** The setup for timing a migration: a topic that is filled with the benchmark's records, and the second cluster to which it is copied. */
class Move {
  readonly topic: string;
  readonly there: Trial;
  readonly #trial: Trial;
  readonly #from: string;
  readonly #to: string;

  private constructor(trial: Trial, topic: string, there: Trial, to: readonly string[]) {
    this.topic = topic;
    this.there = there;
    this.#trial = trial;
    this.#from = trial.node.bootstrap.join(",");
    this.#to = to.join(",");
  }

  static async prepare(trial: Trial, listener: "bootstrap" | "kafkaBootstrap"): Promise<Move> {
    const there = on(await (target ??= startNode(`${trial.path}-target`)), trial);
    const topic = await trial.topic();
    await trial.ottla.producer().sendAll(topic, trial.records());
    trial.defer(() => there.ottla.admin().deleteTopics([topic]));
    return new Move(trial, topic, there, there.node[listener]);
  }

  ours(action: string, ...flags: string[]): string[] {
    return [command, "mirror", action, "--from", this.#from, "--to", this.#to, "--topics", this.topic, ...flags];
  }

  plain(action: string): string[] {
    return [PLAIN_MOVING, action, this.#from, this.#to, this.topic, String(QUIET_MS)];
  }

  /** Starts a mirror that runs until the trial ends, and waits until it has copied everything. */
  async mirror(): Promise<void> {
    const child = spawn(process.execPath, this.ours("start"), { stdio: "ignore" });
    const exited = once(child, "exit");
    this.#trial.defer(() => (child.kill(), exited));
    while (!(await this.there.ottla.admin().listTopics()).includes(this.topic)) {
      if (child.exitCode !== null) throw new Error(`ottla mirror start ended with exit code ${child.exitCode}`);
      await delay(20);
    }
    await this.there.stored(this.topic, this.#trial.count);
  }

  time(args: readonly string[]): Promise<string> {
    return this.#trial.time(
      () => run(args),
      async () => threadsCpuMs(this.there.node.pid),
    );
  }
}

interface Step {
  readonly counts: Entry["counts"];
  readonly flags?: readonly string[];
  readonly listener?: "kafkaBootstrap";
  readonly before?: (move: Move, side: "ours" | "plain") => Promise<unknown>;
  readonly done: (move: Move, output: string) => string[] | Promise<string[]>;
}

function mirrorStep(action: string, { counts, flags = [], listener, before, done }: Step): Entry {
  const side =
    (which: "ours" | "plain"): Side =>
    async (trial) => {
      const move = await Move.prepare(trial, listener ?? "bootstrap");
      await before?.(move, which);
      return done(move, await move.time(which === "ours" ? move.ours(action, "--json", ...flags) : move.plain(action)));
    };
  return { name: `command: mirror ${action}`, beside: PROGRAM, counts, ours: side("ours"), plain: side("plain") };
}

function printed(field: string): Step["done"] {
  return (_, output) => output.match(new RegExp(`(?<="${field}":\\s*)\\d+`, "g")) ?? [];
}

/**
 * Times a command that copies a schema registry. It copies all schemas with their ids, so each trial starts a new source node and a new
 * target node. The size of the input is the number of subjects.
 */
function copiesSchemas(args: (from: string, to: string, bootstrap: string) => string[]): Side {
  return async (trial) => {
    const start = async (name: string): Promise<Trial> => {
      const node = await startNode(`${trial.path}-${name}`);
      trial.defer(() => node.kill());
      return on(node, trial);
    };
    const [source, copy] = await Promise.all([start("source"), start("target")]);
    const [from, to, bootstrap] = [`${source.url}/registry`, `${copy.url}/registry`, copy.node.bootstrap.join(",")];
    const subjects = Array.from({ length: trial.count }, (_, at) => `subject-${at}`);
    for (const subject of subjects) await register(from, subject, subject);
    await trial.time(
      () => run(args(from, to, bootstrap)),
      async () => threadsCpuMs(source.node.pid) + threadsCpuMs(copy.node.pid),
    );
    const versions = await Promise.all(subjects.map((subject) => call(`${to}/subjects/${subject}/versions/latest`)));
    return versions.map((text) => JSON.stringify(JSON.parse(text), ["subject", "version", "id", "schema"]));
  };
}

export const moving: Entry[] = [
  mirrorStep("status", { counts: [20_000], before: (move) => move.mirror(), done: printed("lag") }),
  mirrorStep("verify", { counts: [100, 20_000], before: (move) => move.mirror(), done: printed("equalRecords") }),
  mirrorStep("finish", {
    counts: [20_000],
    flags: ["--quiet-for", `${QUIET_MS}ms`],
    // Only the command can make a mirrored topic writable. So for the plain program, the target gets an ordinary copy of the topic.
    before: (move, side) => (side === "ours" ? move.mirror() : run(move.plain("back"))),
    done: ({ there, topic }) =>
      there.ottla
        .producer()
        .send(topic, { value: "The topic is writable" })
        .then(() => there.stored(topic)),
  }),
  mirrorStep("back", { counts: [100, 20_000], listener: "kafkaBootstrap", done: ({ there, topic }) => there.stored(topic) }),
  {
    name: "command: schema copy",
    beside: PROGRAM,
    counts: [3, 30],
    ignoresPartitions: true,
    ours: copiesSchemas((from, to, bootstrap) => [command, "schema", "copy", "--from", from, "--to", to, "--bootstrap", bootstrap]),
    plain: copiesSchemas((from, to, bootstrap) => [PLAIN_COMMAND, bootstrap, "schemas", from, to]),
  },
];
