import { escapeControlCharacters } from "@ottla/protocol";
import type { RegistrySchema, SchemaRegistry } from "@ottla/schemas";
import { Command } from "commander";
import { ExitWithCode, exitCodes, UsageError } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import { printItems, showJson } from "../output/show.ts";
import { type FileFlags, readSchemaFile, withFileOptions } from "../schemas/schema-file.ts";
import {
  connect,
  mapInChunks,
  requireVersions,
  type SubjectFlags,
  subjectOf,
  unlessMissing,
  withSubjectOptions,
} from "../schemas/subject.ts";
import { copyCommand } from "./schema-copy.ts";
import { diffCommand } from "./schema-diff.ts";
import { inferCommand } from "./schema-infer.ts";
import { pullCommand } from "./schema-pull.ts";

export function schemaCommand(context: CommandContext): Command {
  const command = new Command("schema");
  for (const make of [listCommand, registerCommand, checkCommand, diffCommand, pullCommand, inferCommand, copyCommand])
    command.addCommand(make(context));
  return command;
}

function listCommand(context: CommandContext): Command {
  const command = new Command("list")
    .description("all subjects with their latest version, or all versions of one; --json includes the schemas")
    .argument("[topic]")
    .action(async (topic: string | undefined, flags: SubjectFlags) => {
      const { signal, terminal } = context;
      const subject = topic === undefined && flags.subject === undefined && !flags.key ? null : subjectOf(topic, flags);
      const registry = await connect(flags, context);
      const wanted: { subject: string; version: number | "latest" }[] =
        subject === null
          ? (await registry.subjects({ signal })).sort().map((subject) => ({ subject, version: "latest" }))
          : (await requireVersions(registry, subject, signal)).map((version) => ({ subject, version }));
      const found = await mapInChunks(wanted, ({ subject, version }) => unlessMissing(registry.version(subject, version, { signal })));
      await printItems(
        terminal,
        flags.json,
        found.filter((version) => version !== null),
        {
          emptyMessage: "There are no schemas",
          columns: [
            { title: "SUBJECT" },
            { title: "VERSION", align: "right" },
            { title: "ID", align: "right" },
            { title: "TYPE" },
            { title: "REFERENCES" },
          ],
          row: ({ subject, version, id, type, references }) => [
            subject,
            version,
            id,
            type,
            references.map((each) => `${each.subject}:${each.version}`).join(" ") || null,
          ],
        },
      );
    });
  return withSubjectOptions(command);
}

interface Candidate {
  readonly registry: SchemaRegistry;
  readonly subject: string;
  readonly file: string;
  readonly schema: RegistrySchema;
}

/** A command that takes a topic or --subject, and then a file. */
function fileCommand<Flags extends SubjectFlags & FileFlags>(
  command: Command,
  context: CommandContext,
  work: (candidate: Candidate, flags: Flags) => Promise<void>,
): Command {
  command
    .argument("[topic]")
    .argument("[file]", "a .avsc, .proto or .json file, or - for standard input")
    .action(async (first: string | undefined, second: string | undefined, flags: Flags) => {
      const [topic, file] = flags.subject !== undefined && second === undefined ? [undefined, first] : [first, second];
      if (file === undefined) throw new UsageError(`Name a topic and a file, as in: ottla schema ${command.name()} orders order.avsc`);
      const subject = subjectOf(topic, flags);
      const registry = await connect(flags, context);
      await work({ registry, subject, file, schema: await readSchemaFile(file, flags, registry, context.signal) }, flags);
    });
  return withSubjectOptions(withFileOptions(command));
}

function registerCommand(context: CommandContext): Command {
  const { signal, terminal } = context;
  const command = new Command("register")
    .description("add a file as the next version of a schema, unless it is a version already")
    .option("--normalize", "have the registry normalize the schema first");
  return fileCommand(command, context, async ({ registry, subject, schema }, flags: SubjectFlags & FileFlags & { normalize?: boolean }) => {
    const options = { normalize: flags.normalize, signal };
    const before = await unlessMissing(registry.lookUp(subject, schema, options));
    if (before === null) await registry.register(subject, schema, options);
    const { version, id } = before ?? (await registry.lookUp(subject, schema, options));
    if (before === null && version > 1 && subject.endsWith("-key"))
      terminal.error("Warning: keys that start with the new id move to other partitions, and compaction keeps their older records\n");
    if (flags.json) return showJson(terminal, { subject, version, id, isNew: before === null });
    await terminal.write(`${before === null ? "Registered" : "Already registered as"} version ${version} of ${subject}, id ${id}\n`);
  });
}

function checkCommand(context: CommandContext): Command {
  const { signal, terminal } = context;
  const command = new Command("check")
    .description("exit with 1 and say why if the registry would reject a file as the next version")
    .option("--existing", "fail if the subject has no version yet, as with a misspelt topic");
  return fileCommand<SubjectFlags & FileFlags & { existing?: true }>(
    command,
    context,
    async ({ registry, subject, file, schema }, { json, existing }) => {
      if (existing) await registry.versions(subject, { signal });
      const isFirst = (await unlessMissing(registry.versions(subject, { signal }))) === null;
      if (isFirst) {
        // Registries differ in whether they look at a schema that has nothing to be compared with.
        const { parseSchema } = await import("@ottla/schemas/internal");
        parseSchema(await registry.withReferences(schema, { signal }));
      }
      const { isCompatible, messages } = isFirst ? { isCompatible: true, messages: [] } : await registry.check(subject, schema, { signal });
      const reasons = isCompatible ? "" : messages.map((message) => `  ${escapeControlCharacters(message)}\n`).join("");
      if (json) await showJson(terminal, { subject, isCompatible, isFirst, messages });
      else if (isFirst) await terminal.write(`${file} is valid, and would be the first version of ${subject}\n`);
      else await terminal.write(`${file} is ${isCompatible ? "" : "not "}compatible with ${subject}\n${reasons}`);
      if (!isCompatible) throw new ExitWithCode(exitCodes.failed);
    },
  );
}
