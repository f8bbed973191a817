import type { Quota, QuotaKind, QuotaTarget } from "@ottla/client";
import { formatQuotaTarget, parseQuotaTarget } from "@ottla/client/internal";
import { addressQuotaKinds, clientQuotaKinds } from "@ottla/protocol";
import { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import {
  type ClusterFlags,
  clusterOptions,
  type CommandContext,
  type ClusterOptions,
  withClient,
  withClusterOptions,
} from "../invocation.ts";
import { settingValue } from "../option-values.ts";
import { printItems } from "../output/show.ts";

const kinds: readonly QuotaKind[] = [...clientQuotaKinds, ...addressQuotaKinds];
/** For each prefix of a target on the command line, such as `client:`, the field of `QuotaTarget` that it sets. */
const targetFields = { user: "user", client: "clientId", ip: "ip" } as const;

const notes = `Targets:
  user:alice               all clients of a user
  client:loader            all clients with a client id
  user:alice client:loader both together
  ip:10.0.0.7              an address
  user:* client:* ip:*     the default for each user, client or address without a quota of its own

Limits, which apply per broker:
  producer_byte_rate        bytes produced per second
  consumer_byte_rate        bytes consumed per second
  request_percentage        processor time, in percent of one core
  controller_mutation_rate  partitions created or deleted per second
  connection_creation_rate  connections per second, of an address`;

export function quotaCommand(context: CommandContext): Command {
  const command = new Command("quota");
  for (const make of [listCommand, setCommand, removeCommand]) command.addCommand(withClusterOptions(make(context)));
  return command;
}

function listCommand(context: CommandContext): Command {
  return new Command("list").description("all quotas").action(async (flags: ClusterFlags) => {
    const cluster = clusterOptions(flags, context);
    await withClient(cluster, async (ottla) => showQuotas(cluster, await ottla.admin().listQuotas({ signal: context.signal })));
  });
}

function setCommand(context: CommandContext): Command {
  return new Command("set")
    .description("set limits: ottla quota set user:alice producer_byte_rate=1MB")
    .argument("<target and limits...>")
    .addHelpText("after", `\n${notes}`)
    .action(async (words: string[], flags: ClusterFlags) => {
      const limits = Object.fromEntries(words.filter((word) => word.includes("=")).map(parseLimit));
      if (Object.keys(limits).length === 0) throw new UsageError("No limit is given; write for example producer_byte_rate=1000000");
      await alter(context, flags, parseTarget(words.filter((word) => !word.includes("="))), limits);
    });
}

function removeCommand(context: CommandContext): Command {
  return new Command("remove")
    .description("remove limits: ottla quota remove user:alice producer_byte_rate; without names, all limits of the target are removed")
    .argument("<target and names...>")
    .addHelpText("after", `\n${notes}`)
    .action(async (words: string[], flags: ClusterFlags) => {
      const limitNames = words.filter((word) => !word.includes(":"));
      const target = parseTarget(words.filter((word) => word.includes(":")));
      const allKindsOfTarget = "ip" in target ? addressQuotaKinds : clientQuotaKinds;
      const removed = limitNames.length > 0 ? limitNames.map(parseKind) : allKindsOfTarget;
      await alter(context, flags, target, Object.fromEntries(removed.map((kind) => [kind, null])));
    });
}

async function alter(
  context: CommandContext,
  flags: ClusterFlags,
  target: QuotaTarget,
  limits: Partial<Record<QuotaKind, number | null>>,
): Promise<void> {
  const cluster = clusterOptions(flags, context);
  const { signal } = context;
  await withClient(cluster, async (ottla) => {
    const admin = ottla.admin();
    await admin.alterQuotas([{ ...target, limits }], { signal });
    const all = await admin.listQuotas({ signal });
    const isOfTarget = (quota: QuotaTarget): boolean => Object.values(targetFields).every((key) => quota[key] === target[key]);
    await showQuotas(cluster, all.filter(isOfTarget), `${formatQuotaTarget(target)} has no quota now`);
  });
}

async function showQuotas({ context, json }: ClusterOptions, quotas: readonly Quota[], empty = "There are no quotas"): Promise<void> {
  await printItems(context.terminal, json, quotas, {
    emptyMessage: empty,
    columns: [{ title: "TARGET" }, { title: "LIMITS" }],
    row: (quota) => [
      formatQuotaTarget(quota),
      Object.entries(quota.limits)
        .map(([kind, limit]) => `${kind}=${limit}`)
        .join(" "),
    ],
  });
}

/** @throws UsageError for a word that is not a user, client or address */
function parseTarget(words: readonly string[]): QuotaTarget {
  const target: { user?: string; clientId?: string; ip?: string } = {};
  for (const word of words) {
    const [, type, name] = /^(user|client|ip):(.+)$/s.exec(word) ?? [];
    if (type === undefined || name === undefined)
      throw new UsageError(
        `"${word}" is not a quota target; write user:NAME, client:ID or ip:ADDRESS, with * for all without a quota of their own`,
      );
    target[targetFields[type as keyof typeof targetFields]] = name;
  }
  if (words.length === 0) throw new UsageError("No target is named; write user:NAME, client:ID or ip:ADDRESS");
  return parseQuotaTarget(target);
}

function parseLimit(word: string): [QuotaKind, number] {
  // Splits at the first "=" only.
  const [name = "", text = ""] = word.split(/=(.*)/s);
  const limit = text.trim() === "" ? Number.NaN : Number(settingValue(name, text));
  if (!(limit > 0)) throw new UsageError(`${name} is "${text}"; it takes a number above 0`);
  return [parseKind(name), limit];
}

function parseKind(name: string): QuotaKind {
  const kind = kinds.find((each) => each === name);
  if (kind === undefined) throw new UsageError(`There is no quota "${name}"; there are ${kinds.join(", ")}`);
  return kind;
}
