// What `ottla --help` says about each command, how the launcher starts it, and where its code is. No command is imported until it is needed.
import type { Command } from "commander";
import type { CommandContext } from "./invocation.ts";

export interface ListedCommand {
  /** What follows the command's name in `ottla --help`. A test compares it with the options and arguments that the command has. */
  readonly synopsis?: string;
  readonly description: string;
  /** Set if the command needs little more than the client. It then starts from a smaller bundle, and its file must have its name. */
  readonly isAdmin?: true;
  /**
   * Set if the command runs a node or can move many records; or the names of the subcommands that do. Only these get V8 flags (ADR 0003):
   * once a flag has changed, V8 rejects the compiled code that Node.js has for its own modules, and the command starts more slowly.
   */
  readonly movesRecords?: true | readonly string[];
  /** Imports the module of the command, and returns the function that creates the command. */
  readonly load: () => Promise<(context: CommandContext, program: Command) => Command>;
}

/** The commands by task and name, in the order of `ottla --help`. */
export const commandGroups: Record<string, Record<string, ListedCommand>> = {
  "Run and inspect": {
    start: {
      synopsis: "[options] [settings...]",
      description: "run a node in this terminal until SIGINT or SIGTERM",
      movesRecords: true,
      load: async () => (await import("./commands/start.ts")).startCommand,
    },
    cluster: {
      description: "check a cluster's health, balance it, restart its nodes, or run one on this machine",
      load: async () => (await import("./commands/cluster.ts")).clusterCommand,
    },
    console: {
      synopsis: "[options]",
      description: "serve the web console for any Kafka or Ottla cluster, on this machine",
      movesRecords: true,
      load: async () => (await import("./commands/console.ts")).consoleCommand,
    },
  },
  "Topics and records": {
    topic: {
      description: "create, list, describe, alter, delete topics; send dead letters back",
      isAdmin: true,
      movesRecords: ["send-back"],
      load: async () => (await import("./commands/topic.ts")).topicCommand,
    },
    produce: {
      synopsis: "[options] <topic>",
      description: "write records from standard input or files: lines, JSON or CSV, also compressed with gzip",
      movesRecords: true,
      load: async () => (await import("./commands/produce.ts")).produceCommand,
    },
    consume: {
      synopsis: "[options] <topics...>",
      description: "read records, by default from the beginning to the current end",
      movesRecords: true,
      load: async () => (await import("./commands/consume.ts")).consumeCommand,
    },
    schema: {
      description: "Avro, Protobuf and JSON schemas in any registry: register, compare, generate types",
      load: async () => (await import("./commands/schema.ts")).schemaCommand,
    },
  },
  "Groups and transactions": {
    group: {
      description: "consumer groups and share groups: show their lag, assignments and rebalances; reset their offsets",
      isAdmin: true,
      load: async () => (await import("./commands/group.ts")).groupCommand,
    },
    offsets: {
      description: "the offsets of a topic's partitions",
      isAdmin: true,
      load: async () => (await import("./commands/offsets.ts")).offsetsCommand,
    },
    streams: {
      description: "applications of @ottla/streams: reset or remove one",
      isAdmin: true,
      load: async () => (await import("./commands/streams.ts")).streamsCommand,
    },
    schedule: {
      description: "schedules of @ottla/client: list them",
      isAdmin: true,
      load: async () => (await import("./commands/schedule.ts")).scheduleCommand,
    },
    transaction: {
      description: "transactions: list the open ones with their age and partitions, abort one, or resolve one in doubt",
      isAdmin: true,
      load: async () => (await import("./commands/transaction.ts")).transactionCommand,
    },
  },
  "The set-up as a file": {
    apply: {
      synopsis: "[options] <file>",
      description: "make the cluster agree with a file of topics, schemas, permissions and quotas; never deletes a topic",
      load: async () => (await import("./commands/apply.ts")).applyCommand,
    },
    export: {
      synopsis: "[options]",
      description: "print the topics, settings, schemas, permissions and quotas as a JSON file for ottla apply",
      load: async () => (await import("./commands/apply.ts")).exportCommand,
    },
  },
  "Scale and configure": {
    broker: {
      description: "list, drain, remove brokers",
      isAdmin: true,
      load: async () => (await import("./commands/broker.ts")).brokerCommand,
    },
    partition: {
      description: "list partitions, move their replicas, elect their leaders",
      isAdmin: true,
      load: async () => (await import("./commands/partition.ts")).partitionCommand,
    },
    controller: {
      description: "the quorum of controllers: list, add, remove, replace voters",
      load: async () => (await import("./commands/controller.ts")).controllerCommand,
    },
    config: {
      description: "settings of topics and nodes",
      isAdmin: true,
      load: async () => (await import("./commands/config.ts")).configCommand,
    },
    feature: {
      description: "the features of the cluster and their levels",
      isAdmin: true,
      load: async () => (await import("./commands/feature.ts")).featureCommand,
    },
  },
  Security: {
    cert: {
      description: "create and manage TLS certificates for a cluster: a certificate authority, nodes and clients",
      load: async () => (await import("./commands/cert.ts")).certCommand,
    },
    user: {
      description: "users and their passwords",
      isAdmin: true,
      load: async () => (await import("./commands/user.ts")).userCommand,
    },
    acl: {
      description: "manage access rules (ACLs), and explain why a request is allowed or denied",
      isAdmin: true,
      load: async () => (await import("./commands/acl.ts")).aclCommand,
    },
    quota: {
      description: "manage quotas of users, clients and addresses; requests above a quota are throttled",
      isAdmin: true,
      load: async () => (await import("./commands/quota.ts")).quotaCommand,
    },
  },
  "Backup and recovery": {
    backup: {
      description: "the backup in the object store: its status, its restore points, whether they are intact, and its repair",
      movesRecords: ["verify"],
      load: async () => (await import("./commands/backup.ts")).backupCommand,
    },
    restore: {
      synopsis: "[options] [settings...]",
      description: "restore a cluster from its backup into the empty data directory of one node, or one topic into a running cluster",
      movesRecords: true,
      load: async () => (await import("./commands/restore.ts")).restoreCommand,
    },
    recover: {
      synopsis: "[options]",
      description: "list the damaged offsets in the data directory of a stopped node, and give them up with --accept-loss",
      movesRecords: true,
      load: async () => (await import("./commands/recover.ts")).recoverCommand,
    },
  },
  "Move between clusters": {
    mirror: {
      description: "copy a live Kafka or Ottla cluster into Ottla with the same offsets, or keep a standby",
      movesRecords: true,
      load: async () => (await import("./commands/mirror.ts")).mirrorCommand,
    },
  },
  "Test and debug": {
    test: {
      synopsis: "[options] <command...>",
      description: "run a command, such as your tests, against a temporary cluster",
      movesRecords: true,
      load: async () => (await import("./commands/test.ts")).testCommand,
    },
    capture: {
      synopsis: "[options] <topics...>",
      description: "save a range of records to an editable JSON Lines file for tests, with their partitions, timestamps and exact bytes",
      movesRecords: true,
      load: async () => (await import("./commands/capture.ts")).captureCommand,
    },
    bench: {
      description: "measure the throughput and latency of a cluster from this machine",
      movesRecords: true,
      load: async () => (await import("./commands/bench.ts")).benchCommand,
    },
    debug: {
      description: "tools to see what clients and servers send",
      movesRecords: true,
      load: async () => (await import("./commands/debug.ts")).debugCommand,
    },
  },
  "Setup and help": {
    context: {
      description: "save connections under a name, for --context NAME or OTTLA_CONTEXT",
      isAdmin: true,
      load: async () => (await import("./commands/context.ts")).contextCommand,
    },
    completion: {
      synopsis: "<shell>",
      description: "print a completion script: source <(ottla completion bash)",
      load: async () => (await import("./commands/completion.ts")).completionCommand,
    },
  },
};

/** The commands that `ottla --help` leaves out. */
export const hiddenCommands: Record<string, ListedCommand> = {
  // The shell scripts that `ottla completion` prints call `ottla complete`.
  complete: { description: "", load: async () => (await import("./commands/complete.ts")).completeCommand },
  // Runs Ottla's versions of Kafka's tools, as in `ottla kafka kafka-topics --list`.
  kafka: { description: "", movesRecords: true, load: async () => (await import("./commands/kafka.ts")).kafkaCommand },
};

export const listedCommands: ReadonlyMap<string, ListedCommand> = new Map(
  [...Object.values(commandGroups), hiddenCommands].flatMap((commands) => Object.entries(commands)),
);

export const commandNames: readonly string[] = [...listedCommands.keys()];
