import { spawn } from "node:child_process";
import { constants } from "node:os";
import type { BrokerCluster } from "@ottla/testbed";
import { Command } from "commander";
import { cmdLine } from "../cmd-line.ts";
import { ExitWithCode, UsageError } from "../exit-codes.ts";
import { InterruptedError } from "../interrupt.ts";
import type { CommandContext } from "../invocation.ts";
import { collectRepeated, parseKeyValues, parseWholeNumber } from "../option-values.ts";

const BROKERS_MAX = 9;
const RANDOM_SEED_LIMIT = 1_000_000;

interface Options {
  readonly brokers?: string;
  readonly topic: readonly string[];
  readonly set: readonly string[];
  readonly faults: boolean;
  readonly seed?: string;
}

export function testCommand(context: CommandContext): Command {
  return new Command("test")
    .argument("<command...>", "the command after --, as in: ottla test -- pytest")
    .option("--brokers <number>", "how many brokers; 1 by default, 3 with --faults")
    .option(
      "--topic <name[:partitions]>",
      "a topic to begin with, may be repeated; others are created when they are first used",
      collectRepeated,
      [],
    )
    .option("--set <name=value>", "a setting of the brokers, may be repeated", collectRepeated, [])
    .option("--faults", "while the command runs, kill brokers, delay or drop responses, and evict group members", false)
    .option("--seed <number>", "repeats the faults of an earlier run")
    .addHelpText(
      "after",
      "\nThe command finds the cluster in KAFKA_BOOTSTRAP_SERVERS, KAFKA_BROKERS, SPRING_KAFKA_BOOTSTRAP_SERVERS and SPRING_KAFKA_BOOTSTRAPSERVERS,\nfor Kafka's clients, and in OTTLA_BOOTSTRAP. Its schema registry is in SCHEMA_REGISTRY_URL and OTTLA_SCHEMA_REGISTRY.\nThe exit code is that of the command.\nWith --faults it is 1 if the command succeeds but no fault has met a client.",
    )
    .action(async ([program, ...args]: string[], options: Options) => {
      const brokers = parseWholeNumber("--brokers", options.brokers ?? (options.faults ? "3" : "1"), 1, BROKERS_MAX);
      const seed = options.seed === undefined ? Math.floor(Math.random() * RANDOM_SEED_LIMIT) : parseWholeNumber("--seed", options.seed, 0);
      if (options.seed !== undefined && !options.faults) throw new UsageError("--seed chooses the faults of --faults; give that too");
      const topics = options.topic.map(topicOf);
      const { BrokerCluster, runFaults } = await import("@ottla/testbed");
      await using cluster = await BrokerCluster.start(brokers, Object.fromEntries(parseKeyValues("--set", options.set)));
      if (topics.length > 0) await cluster.ottla.admin().createTopics(topics);
      if (!options.faults) throw new ExitWithCode(await runProgram(program ?? "", args, cluster, context));

      const { terminal } = context;
      const startedMs = performance.now();
      const report = (text: string): void =>
        terminal.error(`[${((performance.now() - startedMs) / 1000).toFixed(1).padStart(5)} s] ${text}\n`);
      const ended = new AbortController();
      const faultCount = runFaults(cluster, { seed, signal: ended.signal, report });
      const code = await runProgram(program ?? "", args, cluster, context).finally(() => ended.abort());
      const hits = await faultCount;
      terminal.error(
        `${hits} faults injected; to repeat them: ottla test --faults --seed ${seed}${brokers === 3 ? "" : ` --brokers ${brokers}`} -- …\n`,
      );
      if (hits > 0 || code !== 0) throw new ExitWithCode(code);
      terminal.error(
        "No fault met a client, so nothing was tested. The command must connect to KAFKA_BOOTSTRAP_SERVERS or OTTLA_BOOTSTRAP, and stay connected for a few seconds\n",
      );
      throw new ExitWithCode(1);
    });
}

/** @throws UsageError for another form than `orders` or `orders:3` */
function topicOf(text: string): { name: string; partitions?: number } {
  const [, name, partitions] = /^([^:]+)(?::(.*))?$/.exec(text) ?? [];
  if (name === undefined) throw new UsageError(`--topic is "${text}"; it takes a name, or a name and partitions as in orders:3`);
  return partitions === undefined ? { name } : { name, partitions: parseWholeNumber("--topic", partitions, 1) };
}

/** Runs the user's command in this terminal.
 * @returns its exit code */
function runProgram(
  program: string,
  args: readonly string[],
  cluster: BrokerCluster,
  { env, signal, terminal }: CommandContext,
): Promise<number> {
  const kafka = cluster.kafkaBootstrap.join(",");
  const addresses = {
    KAFKA_BOOTSTRAP_SERVERS: kafka,
    KAFKA_BROKERS: kafka,
    SPRING_KAFKA_BOOTSTRAP_SERVERS: kafka,
    SPRING_KAFKA_BOOTSTRAPSERVERS: kafka,
    OTTLA_BOOTSTRAP: cluster.bootstrap.join(","),
    // The test must not reach the cluster of a context.
    OTTLA_CONTEXT: undefined,
    OTTLA_SCHEMA_REGISTRY: cluster.schemaRegistry,
    SCHEMA_REGISTRY_URL: cluster.schemaRegistry,
  };
  return new Promise((resolve, reject) => {
    const options = { stdio: "inherit", env: { ...env, ...addresses } } as const;
    // Windows finds npm and pytest only through its shell.
    const child =
      process.platform === "win32" ? spawn(cmdLine([program, ...args]), { ...options, shell: true }) : spawn(program, args, options);
    const forwardSignal = (): void => {
      const name = signal.reason instanceof InterruptedError ? signal.reason.signal : "SIGTERM";
      // Ctrl-C in a terminal is not forwarded: the child has received it too, and a second SIGINT would end the child before it has cleaned
      // up.
      if (name !== "SIGINT" || !terminal.interactive) child.kill(name);
    };
    signal.addEventListener("abort", forwardSignal, { once: true });
    child.once("error", (cause) => reject(new Error(`Cannot run ${program}: ${cause.message}`, { cause })));
    // As in a shell, a command that a signal has killed gives 128 plus the number of the signal.
    child.once("exit", (code, name) => resolve(code ?? 128 + (name === null ? 0 : constants.signals[name])));
  });
}
