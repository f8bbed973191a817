import { escapeControlCharacters } from "@ottla/protocol";
import { Command } from "commander";
import type { CompatibilityPolicy, ParsedSchema } from "@ottla/schemas/internal";
import { UsageError } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import { showJson } from "../output/show.ts";
import { alignColumns } from "../output/table.ts";
import { type FileFlags, readSchemaFile, withFileOptions } from "../schemas/schema-file.ts";
import {
  connect,
  parseVersion,
  requireVersion,
  requireVersions,
  type SubjectFlags,
  subjectOf,
  unlessMissing,
  withSubjectOptions,
} from "../schemas/subject.ts";

interface FieldChange {
  readonly path: string;
  /** Null for a field that is added. */
  readonly before: string | null;
  /** Null for a field that is removed. */
  readonly after: string | null;
}

export function diffCommand(context: CommandContext): Command {
  const command = new Command("diff")
    .description("show which fields differ between two versions or files, and whether each reads the other's records")
    .argument("[topic]")
    .argument("[old]", "a version or a file")
    .argument("[new]", "a version or a file")
    .addHelpText(
      "after",
      "\nExamples:\n  ottla schema diff orders             the last two versions\n  ottla schema diff orders 1           version 1 and the latest\n  ottla schema diff orders order.avsc  the latest version and a file",
    )
    .action((...[, , , flags, { args }]: [unknown, unknown, unknown, SubjectFlags & FileFlags, Command]) => diff(args, flags, context));
  return withSubjectOptions(withFileOptions(command));
}

async function diff(words: readonly string[], flags: SubjectFlags & FileFlags, context: CommandContext): Promise<void> {
  const { signal, terminal } = context;
  const subject = subjectOf(flags.subject === undefined ? words[0] : undefined, flags);
  const given = words.slice(flags.subject === undefined ? 1 : 0);
  if (given.length > 2) throw new UsageError("--subject goes without a topic");
  const registry = await connect(flags, context);
  const { parseSchema } = await import("@ottla/schemas/internal");

  const isVersion = (word: string): boolean => /^(\d+|latest)$/.test(word);
  const load = async (word: string): Promise<{ name: string; schema: ParsedSchema }> => {
    const found = isVersion(word) ? await requireVersion(registry, subject, parseVersion("The version", word), signal) : null;
    const source = await registry.withReferences(found ?? (await readSchemaFile(word, flags, registry, signal)), { signal });
    return { name: found === null ? word : `version ${found.version}`, schema: parseSchema(source, { lenient: true }) };
  };
  const [first, second] = given.length > 0 ? given : (await requireVersions(registry, subject, signal)).slice(-2).map(String);
  if (first === undefined || (given.length === 0 && second === undefined))
    throw new Error(`Subject "${subject}" has only one version; name a file to compare it with`);
  const old = await load(second !== undefined || isVersion(first) ? first : "latest");
  const next = await load(second ?? (isVersion(first) ? "latest" : first));
  if (old.schema.type !== next.schema.type)
    throw new Error(`${old.name} is ${old.schema.type} and ${next.name} is ${next.schema.type}; neither reads the other's records`);

  const configPath = `/config/${encodeURIComponent(subject)}?defaultToGlobal=true`;
  const config = await unlessMissing(
    registry.call<{ compatibilityPolicy?: CompatibilityPolicy }>("GET", configPath, undefined, { signal }),
  );
  const policy = config?.compatibilityPolicy ?? next.schema.defaultPolicy ?? "STRICT";
  const problems = (reader: ParsedSchema, writer: ParsedSchema): string[] =>
    reader.incompatibilities(writer, policy).map(({ message }) => message);
  const changes = changedFields(old.schema, next.schema);
  const [backward, forward] = [problems(next.schema, old.schema), problems(old.schema, next.schema)];
  if (flags.json) return showJson(terminal, { subject, old: old.name, new: next.name, changes, backward, forward });

  const rows = changes.map(({ path, before, after }) => [
    before === null ? "+" : after === null ? "-" : "~",
    path || "(value)",
    [before, after].filter((description) => description !== null).join(" -> "),
  ]);
  const unchanged =
    old.schema.normalized() === next.schema.normalized() ? "The schemas are the same" : "No field differs, but docs, names or order do";
  const verdict = (direction: string, reader: string, writer: string, reasons: readonly string[]): string[] => [
    `${direction}: ${reader} ${reasons.length === 0 ? "reads" : "cannot read"} the records of ${writer}`,
    ...reasons.map((reason) => `  ${reason}`),
  ];
  const lines = [
    `${subject}: ${old.name} -> ${next.name}`,
    ...(rows.length === 0 ? [unchanged] : alignColumns(rows)),
    "",
    ...verdict("Backward", next.name, old.name, backward),
    ...verdict("Forward", old.name, next.name, forward),
  ];
  await terminal.write(`${lines.map((line) => escapeControlCharacters(line)).join("\n")}\n`);
}

function changedFields(old: ParsedSchema, next: ParsedSchema): FieldChange[] {
  const byPath = (schema: ParsedSchema): Map<string, string> =>
    new Map(schema.fields().map(({ path, description }) => [path, description]));
  const [before, after] = [byPath(old), byPath(next)];
  return [...new Set([...before.keys(), ...after.keys()])]
    .map((path) => ({ path, before: before.get(path) ?? null, after: after.get(path) ?? null }))
    .filter((change) => change.before !== change.after);
}
