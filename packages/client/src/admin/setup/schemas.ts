import type { SchemaSetup } from "../../topic/schema-setup.ts";
import { SetupError, type SetupOptions, type TopicSetup } from "./api.ts";
import type { Planning } from "./planning.ts";

export async function planSchemas(planning: Planning, topics: readonly TopicSetup[], given: SetupOptions["registry"]): Promise<void> {
  const { schemaRegistry, problems, skipped, call } = planning;
  const parts = topics.flatMap((topic) => (["key", "value"] as const).map((part) => ({ topic: topic.name, part, source: topic[part] })));
  const codecs = parts.map(({ source }) => (source !== undefined && "decode" in source ? source.registration : undefined));
  const wanted = parts.flatMap(({ topic, part, source = [] }) => {
    const schemas: readonly SchemaSetup[] = "decode" in source ? (source.registration?.schemas(topic, part) ?? []) : [source].flat();
    return schemas.map((schema) => ({ topic, part, schema, subject: schema.subject ?? `${topic}-${part}` }));
  });
  if (wanted.length === 0) return;
  if (given === null) return void planning.warnings.push("Schemas are left out, because no schema registry was given");
  const registry = given ?? (schemaRegistry && codecs.find(Boolean)?.open(schemaRegistry));
  if (registry === undefined)
    throw new SetupError("mismatch", [
      "It has schemas, which need a schema registry. Name it with --registry. In a program, pass the option registry: setupRegistry(new SchemaRegistry(url)), both from @ottla/schemas. For typed topics, the client's option schemaRegistry is enough",
    ]);
  const distinct = new Map(wanted.map((each) => [JSON.stringify([each.subject, each.schema.schema]), each]));
  const pending = new Map<string, SchemaSetup[]>();
  const unchanged = Map.groupBy(distinct.values(), ({ subject }) => subject);
  for (const { topic, part, schema, subject } of distinct.values()) {
    const earlier = pending.get(subject) ?? [];
    const found = await registry.plan(subject, schema, earlier, call.signal);
    if (found === null) continue;
    unchanged.delete(subject);
    if (found.problems.length === 0) pending.set(subject, [...earlier, schema]);
    problems.push(...found.problems);
    for (const each of planning.willApply ? found.subjects : []) {
      const denial = await registry.findDenial(each, call.signal);
      if (denial !== null) planning.denied.push(denial);
    }
    const text = `Register ${found.isFirst ? "the first" : "a new"} version of subject "${subject}"`;
    const movesKeys = part === "key" && !found.isFirst && schema.idLocation !== "header";
    const risk = movesKeys ? `A schema's id is part of each key's bytes, so keys of topic ${topic} move to other partitions.` : null;
    planning.steps.push({
      changes: [{ kind: "schema", name: subject, text, risk }],
      run: () => registry.register(subject, schema, call.signal),
    });
  }
  for (const [subject, entries] of unchanged) {
    const schemas = entries.map(({ schema }) => schema);
    const version = await registry.newerVersion(subject, schemas, call.signal);
    if (version !== null) skipped.push(`Subject "${subject}" has the newer version ${version}. Copy that schema into the set-up`);
  }
}
