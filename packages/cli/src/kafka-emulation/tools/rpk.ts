import type { ClusterDescription, ClusterHealth, ClusterNode } from "@ottla/client";
import { UsageError } from "../../exit-codes.ts";
import { type CommandContext, withClient } from "../../invocation.ts";
import { waitForCluster } from "./connection.ts";
import { consoleConsumer } from "./console-consumer.ts";
import { consoleProducer } from "./console-producer.ts";
import { consumerGroups } from "./consumer-groups.ts";
import { topics } from "./topics.ts";

/** Maps the short forms and aliases of rpk's flags to one name each. */
const flagNames: Readonly<Record<string, string>> = {
  p: "partitions",
  r: "replicas",
  c: "config",
  "topic-config": "config",
  X: "set",
  n: "num",
  o: "offset",
  f: "format",
  k: "key",
  g: "group",
};
/** Flags that take no value. `e`, `w` and `a` are rpk's short forms of --exit-when-healthy, --watch and --print-all. */
const withoutValue = new Set(["if-not-exists", "exit-when-healthy", "watch", "e", "w", "detailed", "summary", "print-partitions", "a"]);

interface ParsedArgs {
  /** The arguments that are not flags. */
  readonly words: readonly string[];
  readonly flags: ReadonlyMap<string, readonly string[]>;
}

function parse(args: readonly string[]): ParsedArgs {
  const words: string[] = [];
  const flags = new Map<string, string[]>();
  for (let at = 0; at < args.length; at += 1) {
    const arg = args[at] ?? "";
    // Matches --name and --name=value; the next expression matches -p, -p3 and -p=3.
    const [, long, , longValue] = /^--([\w-]+)(=(.*))?$/s.exec(arg) ?? [];
    const [, short, shortValue = ""] = /^-(\w)=?(.*)$/s.exec(arg) ?? [];
    const written = long ?? short;
    if (written === undefined) {
      words.push(arg);
      continue;
    }
    const name = flagNames[written] ?? written;
    const attached = longValue ?? (shortValue === "" ? undefined : shortValue);
    const value = withoutValue.has(name) ? "" : (attached ?? args[(at += 1)] ?? "");
    flags.set(name, [...(flags.get(name) ?? []), value]);
  }
  return { words, flags };
}

/**
 * Emulates the parts of rpk, Redpanda's command-line tool, that compose files use: topics, groups, records and cluster health. Most
 * subcommands are translated into calls of the emulated Kafka tools.
 */
export async function rpk(args: readonly string[], context: CommandContext): Promise<void> {
  const { words, flags } = parse(args);
  const [subject = "", verb = "", ...names] = words;
  // The settings given as `-X name=value`.
  const settings = new Map((flags.get("set") ?? []).map((text) => text.split("=", 2) as [name: string, value: string]));
  const servers =
    flags.get("brokers")?.[0] ?? settings.get("brokers") ?? context.env.RPK_BROKERS ?? context.env.REDPANDA_BROKERS ?? "localhost:9092";
  const cluster = ["--bootstrap-server", servers];
  // Turns each value of the rpk flag `name` into the Kafka tool's `option`.
  const passed = (name: string, option: string): string[] => (flags.get(name) ?? []).flatMap((value) => [option, value]);
  const user = flags.get("user")?.[0] ?? settings.get("user");
  if (user !== undefined)
    throw new UsageError("Ottla's rpk does not support authentication; use the ottla command with OTTLA_USER and OTTLA_PASSWORD");
  switch (`${subject} ${verb}`) {
    case "topic create":
      for (const name of names)
        await topics(
          [
            ...cluster,
            "--create",
            "--topic",
            name,
            ...passed("partitions", "--partitions"),
            ...replicas(flags),
            ...passed("config", "--config"),
            ...(flags.has("if-not-exists") ? ["--if-not-exists"] : []),
          ],
          context,
        );
      return;
    case "topic list":
      return await topics([...cluster, "--list"], context);
    case "topic describe":
      return await topics([...cluster, "--describe", "--topic", names.join(",")], context);
    case "topic delete":
      return await topics([...cluster, "--delete", "--topic", names.join(",")], context);
    case "topic produce":
      checkProduceFlags(flags);
      return await consoleProducer([...cluster, "--topic", names[0] ?? ""], context);
    case "topic consume":
      return await consoleConsumer(
        [...cluster, "--topic", names[0] ?? "", ...startOptions(flags), ...passed("num", "--max-messages"), ...passed("group", "--group")],
        context,
      );
    case "group list":
      return await consumerGroups([...cluster, "--list"], context);
    case "group describe":
      return await consumerGroups([...cluster, "--describe", ...names.flatMap((name) => ["--group", name])], context);
    case "group delete":
      return await consumerGroups([...cluster, "--delete", ...names.flatMap((name) => ["--group", name])], context);
    case "cluster health":
    case "cluster info":
    case "cluster status":
    case "cluster metadata":
      return await showCluster(servers, verb === "health", context);
    default:
      throw new UsageError(
        `rpk ${subject} ${verb} is not supported; use topic create|list|describe|delete|produce|consume, group list|describe|delete, or cluster health|info`,
      );
  }
}

/** @throws UsageError for a flag that would change the records, and that the emulation does not support */
function checkProduceFlags(flags: ParsedArgs["flags"]): void {
  // The format `%v\n` is rpk's default: each line is a value.
  const hasOwnFormat = flags.get("format")?.some((format) => format !== "%v\\n" && format !== "%v\n") ?? false;
  const unsupported = flags.has("key") ? "key" : hasOwnFormat ? "format" : null;
  if (unsupported !== null)
    throw new UsageError(`--${unsupported} is not supported by Ottla's rpk; for records with keys use ottla produce --key-separator TEXT`);
}

/** Translates rpk's --offset into the options of kafka-console-consumer, which starts at the end by default. */
function startOptions(flags: ParsedArgs["flags"]): string[] {
  const [offset = "start"] = flags.get("offset") ?? [];
  if (["start", "oldest", "0"].includes(offset)) return ["--from-beginning"];
  if (["end", "newest"].includes(offset)) return [];
  throw new UsageError(`--offset ${offset} is not supported by Ottla's rpk; use start or end, or ottla consume --from`);
}

/** Translates rpk's --replicas, in which -1 means the cluster's default. */
function replicas(flags: ParsedArgs["flags"]): string[] {
  const [given] = flags.get("replicas") ?? [];
  return given === undefined || given === "-1" ? [] : ["--replication-factor", given];
}

async function showCluster(servers: string, isHealth: boolean, context: CommandContext): Promise<void> {
  await withClient(await waitForCluster(servers.split(","), {}, context), async (ottla) => {
    const [admin, options] = [ottla.admin(), { signal: context.signal }];
    await context.terminal.write(
      isHealth ? healthText(await admin.describeHealth(options)) : infoText(await admin.describeCluster(options)),
    );
  });
}

function healthText({ healthy, troubles, unchecked, missingRights, cluster }: ClusterHealth): string {
  const brokers = cluster.nodes.filter(({ broker }) => broker);
  const ids = (nodes: readonly ClusterNode[]): string => `[${nodes.map(({ nodeId }) => nodeId).join(" ")}]`;
  const rows: (readonly [name: string, value: string])[] = [
    // This command cannot log in. On a cluster with ACLs, a container's health check would never pass if it needed permissions.
    ["Healthy", String(healthy ?? (missingRights.length > 0 ? true : "unknown"))],
    ["Unhealthy reasons", `[${troubles.join(", ")}]`],
    ...(unchecked.length > 0 ? [["Not checked", `[${unchecked.join(", ")}]`] as const] : []),
    ["Controller ID", String(cluster.controllerId)],
    ["All nodes", ids(brokers)],
    ["Nodes down", ids(brokers.filter(({ fenced }) => fenced))],
  ];
  return `CLUSTER HEALTH OVERVIEW\n=======================\n${rows.map(([name, value]) => `${`${name}:`.padEnd(34)}${value}\n`).join("")}`;
}

function infoText({ clusterId, nodes }: ClusterDescription): string {
  const rows = nodes.filter(({ broker }) => broker).map(({ nodeId, host }) => `${String(nodeId).padEnd(6)}${host}\n`);
  return `CLUSTER\n=======\n${clusterId}\n\nBROKERS\n=======\nID    HOST\n${rows.join("")}`;
}
