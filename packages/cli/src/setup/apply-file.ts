import { type Admin, type Setup, type SetupChange, SetupError, type SetupOptions, type SetupPlan } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import { SchemaRegistryError, setupRegistry } from "@ottla/schemas";
import { noteHiddenTopics } from "../acls/missing-right.ts";
import type { ApplyFlags, SetupFlags } from "../commands/apply.ts";
import { exitCodes, ExitWithCode } from "../exit-codes.ts";
import { type ClusterOptions, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { showJson } from "../output/show.ts";
import { counted } from "../output/size.ts";
import { hasRegistry, openRegistry } from "../schemas/registry-options.ts";
import { isYes, OutputClosedError } from "../terminal.ts";
import { leftOutLines } from "./left-out.ts";
import { readSetup } from "./read-setup.ts";

/** What the command prints. `problems` are the differences that it would refuse to apply. */
interface Report extends Pick<SetupPlan, "changes" | "skipped" | "warnings"> {
  readonly problems?: readonly string[];
}

export async function checkFile(file: string, flags: SetupFlags, context: CommandContext): Promise<void> {
  const cluster = clusterOptions(flags, context);
  const setup = await readSetup(file);
  const options = await setupOptions(flags, cluster);
  const report = await withClient(cluster, async (ottla) => {
    const found: Report = await ottla
      .admin()
      .planSetup(setup, options)
      .catch((error: unknown) => {
        if (!(error instanceof SetupError) || error.reason !== "refused") return rethrowWithAdvice(error);
        return { changes: error.changes, problems: error.problems, skipped: [], warnings: [] };
      });
    await print(found, cluster);
    await noteLeftOut(ottla.admin(), setup, file, options, context);
    return found;
  });
  const differences = report.changes.length + report.skipped.length + (report.problems?.length ?? 0);
  if (differences === 0) return context.terminal.error(`The cluster agrees with ${file}\n`);
  context.terminal.error(`The cluster differs from ${file}. Nothing was changed\n`);
  throw new ExitWithCode(exitCodes.failed);
}

export async function applyFile(file: string, flags: ApplyFlags, context: CommandContext): Promise<void> {
  const { terminal } = context;
  const cluster = clusterOptions(flags, context);
  const setup = await readSetup(file);
  const options = await setupOptions(flags, cluster);
  await withClient(cluster, async (ottla) => {
    const plan = await ottla.admin().planSetup(setup, options).catch(rethrowWithAdvice);
    // A person reads the plan before it is carried out. A program gets the changes that were made.
    if (!cluster.json) await print(plan, cluster);
    const made: SetupChange[] = [];
    try {
      if (!flags.execute) await confirmRisks(plan, cluster);
      await ottla.admin().apply(setup, { ...options, confirm: plan, onChange: (change) => void made.push(change) });
      await noteLeftOut(ottla.admin(), setup, file, options, context);
      if (plan.skipped.length > 0) terminal.error(`Made ${counted(made.length, "change")}, but the cluster still differs from ${file}\n`);
      else terminal.error(made.length === 0 ? `The cluster agrees with ${file}\n` : `Made ${counted(made.length, "change")}\n`);
    } catch (error) {
      if (made.length > 0) terminal.error(`Stopped after ${counted(made.length, "change")}. The last was: ${made.at(-1)?.text}\n`);
      throw error;
    } finally {
      if (cluster.json) await print({ ...plan, changes: made }, cluster);
    }
  });
}

async function print(
  { changes, problems = [], skipped, warnings }: Report,
  { json, context: { terminal } }: ClusterOptions,
): Promise<void> {
  for (const warning of warnings) terminal.error(`${warning}\n`);
  const lines = [
    ...changes.map((change) => `${[change.text, ...consequencesOf(change)].join("\n  ")}\n`),
    ...[...problems, ...skipped].map((text) => `${text}\n`),
  ];
  try {
    await (json ? showJson(terminal, { changes, problems, skipped, warnings }) : terminal.write(lines.join("")));
  } catch (error) {
    // A closed pipe would end the command here, with the exit code of success.
    if (!(error instanceof OutputClosedError)) throw error;
  }
}

function consequencesOf({ risk, cutOff = [] }: SetupChange): string[] {
  return [...(risk === null ? [] : [risk]), ...cutOff.map((client) => `This cuts off a client of ${client}`)];
}

async function noteLeftOut(admin: Admin, setup: Setup, file: string, options: SetupOptions, { terminal }: CommandContext): Promise<void> {
  // The registry's address may have been guessed. It is known to be right only if the file has schemas, which were compared there.
  const hasSchemas = setup.topics?.some((topic) => typeof topic !== "string" && [topic.key, topic.value].flat().some(isSchema));
  try {
    const lines = leftOutLines(setup, await admin.describeSetup({ ...options, registry: hasSchemas ? options.registry : null }));
    if (lines.length > 0) terminal.error(`Not in ${file}, and so neither compared nor changed:\n  ${lines.join("\n  ")}\n`);
  } catch (error) {
    // Applying a file may need fewer permissions than describing the whole cluster.
    if (!(error instanceof ProtocolError || error instanceof SchemaRegistryError)) throw error;
  }
}

function isSchema(source: object | undefined): boolean {
  return source !== undefined && ("schema" in source || "registration" in source);
}

/** For a broker on this machine the registry's address is a guess, and the broker may be a Kafka that has none. */
function rethrowWithAdvice(error: unknown): never {
  if (error instanceof SchemaRegistryError)
    error.message += "\nName another registry with --registry URL, or leave the schemas out with --no-schemas";
  throw error;
}

/** Without a terminal, a permission is revoked even if it is in use, because that may be the reason to revoke it.
 * @throws Error unless the plan has no risks, or the user accepts them */
async function confirmRisks({ changes }: SetupPlan, { json, context: { terminal, signal } }: ClusterOptions): Promise<void> {
  const risks = changes.flatMap((change) => (terminal.ask === undefined ? (change.risk ?? []) : consequencesOf(change)));
  if (risks.length === 0) return;
  if (json || !terminal.showsOutput) terminal.error(`${risks.join("\n")}\n`);
  if (terminal.ask === undefined) throw new Error("Nothing was changed. To accept these consequences, add --execute");
  if (!isYes(await terminal.ask("Make these changes? [y/N] ", signal))) throw new Error("Nothing was changed");
}

export async function exportFile(flags: SetupFlags, context: CommandContext): Promise<void> {
  const cluster = clusterOptions(flags, context);
  const options = await setupOptions(flags, cluster);
  await withClient(cluster, async (ottla) => {
    const setup = await ottla.admin().describeSetup(options).catch(rethrowWithAdvice);
    await showJson(context.terminal, setup);
    if (setup.defaults === undefined)
      context.terminal.error("The file has no defaults, because the cluster does not describe its brokers\n");
    if (setup.groups === undefined)
      context.terminal.error(
        "The file has no settings of groups. They need the permission describe-configs on the groups, and brokers that can list them\n",
      );
    await noteHiddenTopics(ottla.admin(), context);
  });
  if (options.registry === undefined)
    context.terminal.error("The file has no schemas. To include them, name the registry with --registry\n");
}

/** A registry of null leaves the schemas out. Without any, the client rejects a set-up that has schemas. */
async function setupOptions(flags: SetupFlags, cluster: ClusterOptions): Promise<SetupOptions> {
  const { signal } = cluster.context;
  if (flags.schemas)
    return { signal, registry: hasRegistry(flags, cluster) ? setupRegistry(await openRegistry(flags, cluster)) : undefined };
  return { signal, registry: null };
}
