import type { Acl } from "@ottla/client";
import { operationsOn, formatPrincipal } from "@ottla/protocol";
import { Command } from "commander";
import { pairOperationsWithResources, parseRuleWords, type Resource, type AclArguments } from "../acls/rule-words.ts";
import { showAcls } from "../acls/show-acls.ts";
import { UsageError } from "../exit-codes.ts";
import { clusterOptions, type ClusterFlags, type CommandContext, requireGrpc, withClient, withClusterOptions } from "../invocation.ts";
import { collectRepeated } from "../option-values.ts";
import { showJson } from "../output/show.ts";

const NOT_IN_FORCE = "The rules are not in force: every client may do everything until authorizer.class.name is set\n";

interface Options extends ClusterFlags {
  readonly from?: string;
  readonly topic: readonly string[];
  readonly group: readonly string[];
  readonly force: boolean;
  readonly dryRun: boolean;
}

const notes = `Who:       a user such as alice, or everybody; write User:all for a user whose name is also a right
Rights:    read, write, create, delete, alter, describe, describe-configs, alter-configs, all; for the cluster also cluster-action, idempotent-write
Resources: topic:orders, topic:orders-* for a prefix, topic:* for all topics; group:NAME, transactional-id:NAME, cluster

A deny rule overrides all allow rules. The rights read, write, delete and alter imply describe.`;

export function aclCommand(context: CommandContext): Command {
  const command = new Command("acl");
  for (const make of [listCommand, allowCommand, denyCommand, removeCommand, explainCommand])
    command.addCommand(withClusterOptions(withResourceOptions(make(context)).addHelpText("after", `\n${notes}`)));
  return command;
}

function withResourceOptions(command: Command): Command {
  return command
    .option("--topic <name>", "the same as topic:NAME, may be repeated", collectRepeated, [])
    .option("--group <name>", "the same as group:NAME, may be repeated", collectRepeated, []);
}

function listCommand(context: CommandContext): Command {
  return new Command("list")
    .description("list all rules, or those for a user or resource: ottla acl list alice topic:orders")
    .argument("[words...]")
    .action(async (words: string[], options: Options) => {
      const cluster = clusterOptions(options, context);
      const filters = filtersOf(parse(words, options), { includeCoveringRules: true });
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const found = await Promise.all(filters.map((filter) => admin.describeAcls(filter, { signal: context.signal })));
        const acls = unique(found.flatMap((each) => each.acls));
        await showAcls(cluster, acls, "There are no such rules");
        // Every response also says whether the rules are enforced and who the super users are, so one is enough.
        const [first] = found;
        if (first === undefined || cluster.json) return;
        if (!first.enabled) context.terminal.error(NOT_IN_FORCE);
        else if (first.superUsers.length > 0)
          context.terminal.error(`Super users, who may do everything: ${first.superUsers.map(formatPrincipal).join(", ")}\n`);
      });
    });
}

function allowCommand(context: CommandContext): Command {
  return addCommand(context, "allow", "let somebody do something: ottla acl allow alice read,write topic:orders");
}

function denyCommand(context: CommandContext): Command {
  return addCommand(context, "deny", "forbid what other rules allow: ottla acl deny bob all topic:secret-*");
}

function addCommand(context: CommandContext, verb: "allow" | "deny", description: string): Command {
  return new Command(verb)
    .description(description)
    .argument("<words...>", "who, rights, and resources")
    .option("--from <address>", "only from this address or network, such as 10.0.0.0/8")
    .option("--force", "apply it even if no user could change the rules afterwards; Kafka always does", false)
    .action(async (words: string[], options: Options) => {
      const rule = requireComplete(parse(words, options));
      const host = options.from ?? "*";
      const acls = pairOperationsWithResources(rule).map((each) => ({ ...each, principal: rule.principal, host, deny: verb === "deny" }));
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        await ottla.admin().createAcls(acls, { signal: context.signal, force: options.force });
        await showAcls(cluster, acls, "");
        // The rules are stored, so nothing here may fail the command. Only a cluster that enforces rules denies this request.
        const described = await ottla
          .admin()
          .describeAcls({ principal: rule.principal }, { signal: context.signal })
          .catch(() => null);
        if (described?.enabled === false) context.terminal.error(NOT_IN_FORCE);
      });
    });
}

function removeCommand(context: CommandContext): Command {
  return new Command("remove")
    .description(
      "remove rules, written as they were added: ottla acl remove allow alice write topic:orders; a part that is left out matches every rule",
    )
    .argument("<words...>", "allow or deny, who, rights, and resources")
    .option("--from <address>", "only rules for this address or network")
    .option("--dry-run", "only show the rules", false)
    .option("--force", "apply it even if no user could change the rules afterwards; Kafka always does", false)
    .action(async (words: string[], options: Options) => {
      const [verb, ...rest] = words;
      // undefined: the first word is neither allow nor deny, so it is parsed with the others, and rules of both kinds match.
      const deny = verb === "deny" ? true : verb === "allow" ? false : undefined;
      const host = options.from;
      const filters = filtersOf(parse(deny === undefined ? words : rest, options), { includeCoveringRules: false }).map((filter) => ({
        ...filter,
        ...(deny === undefined ? {} : { deny }),
        ...(host === undefined ? {} : { host }),
      }));
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const { force, dryRun: validateOnly } = options;
        const removed = await ottla.admin().deleteAcls(filters, { signal: context.signal, force, validateOnly });
        await showAcls(cluster, unique(removed), "There is no such rule; ottla acl list shows all");
        if (!cluster.json && removed.length > 0)
          context.terminal.error(options.dryRun ? "These rules would be removed\n" : "These rules are removed\n");
      });
    });
}

function explainCommand(context: CommandContext): Command {
  return new Command("explain")
    .description(
      "explain why a user is allowed or denied an operation: ottla acl explain alice topic:orders write; without a right, all rights are explained",
    )
    .argument("<words...>", "who, rights, and resources")
    .option("--from <address>", "for a client at this address")
    .action(async (words: string[], options: Options) => {
      const { principal, operations, resources } = parse(words, options);
      if (principal === undefined) throw new UsageError("No user is named; write for example: ottla acl explain alice topic:orders write");
      if (resources.length === 0) throw new UsageError("No resource is named; write for example topic:orders");
      // If "all" or no right is named, every operation that exists for the type of the resource is explained.
      const wanted = operations.includes("all") ? [] : operations;
      const questions = resources.flatMap((resource) =>
        pairOperationsWithResources({
          principal,
          resources: [resource],
          operations: wanted.length > 0 ? wanted : operationsOn[resource.resourceType],
        }),
      );
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        await requireGrpc(ottla, "ottla acl explain");
        const admin = ottla.admin();
        const answers = await Promise.all(
          questions.flatMap(({ operation, resourceType, resource }) => {
            // This only narrows the type: "all" was expanded to single operations above.
            if (operation === "all") return [];
            const question = {
              principal,
              operation,
              resourceType,
              resource,
              ...(options.from === undefined ? {} : { host: options.from }),
            };
            return [admin.explainAccess(question, { signal: context.signal }).then((answer) => ({ ...question, ...answer }))];
          }),
        );
        if (cluster.json) await showJson(context.terminal, answers);
        else await context.terminal.write(answers.map(({ reason }) => `${reason}\n`).join(""));
      });
    });
}

/**
 * Sorts the arguments of a command, with `--topic` and `--group`, into the principal, the operations (rights) and the resources of a rule.
 */
function parse(words: readonly string[], { topic, group }: Options): AclArguments {
  return parseRuleWords([...words, ...topic.map((name) => `topic:${name}`), ...group.map((name) => `group:${name}`)]);
}

/** @throws UsageError naming what is missing */
function requireComplete(rule: AclArguments): AclArguments & { readonly principal: string } {
  const { principal, operations, resources } = rule;
  const missing =
    principal === undefined
      ? "No user is named"
      : operations.length === 0
        ? "No right is named"
        : resources.length === 0
          ? "No resource is named"
          : null;
  if (principal === undefined || missing !== null) throw new UsageError(`${missing}; write for example: alice read,write topic:orders`);
  return { ...rule, principal };
}

/**
 * Builds a filter for each combination of a resource and a right. A part that the arguments leave out matches every rule.
 * @param options.includeCoveringRules whether `topic:orders` also matches the rules for `topic:ord*` and `topic:*`, which cover that topic
 */
function filtersOf({ principal, operations, resources }: AclArguments, { includeCoveringRules }: { includeCoveringRules: boolean }) {
  const who = principal === undefined ? {} : { principal };
  const resourceFilter = (resource: Resource): Partial<Resource> & { concerning?: boolean } => {
    // A prefix, such as `topic:ord*`, always matches only the rules that were written with that same prefix.
    if (!includeCoveringRules || resource.prefixed) return resource;
    // `topic:*` matches the rules for any topic. For a single name, `concerning` adds the rules that cover it.
    return resource.resource === "*" ? { resourceType: resource.resourceType } : { ...resource, concerning: true };
  };
  const byResource = resources.length === 0 ? [{}] : resources.map(resourceFilter);
  const byOperation = operations.length === 0 ? [{}] : operations.map((operation) => ({ operation }));
  return byResource.flatMap((one) => byOperation.map((other) => ({ ...who, ...one, ...other })));
}

function unique(acls: readonly Required<Acl>[]): Required<Acl>[] {
  return [...new Map(acls.map((acl) => [JSON.stringify(acl), acl])).values()];
}
