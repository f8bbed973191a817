// A set-up may come from JSON, which no compiler has checked. A field that is ignored there could revoke a right.
import { addressQuotaKinds, clientQuotaKinds, operationsOn } from "@ottla/protocol";
import { OptionError } from "../../errors.ts";
import { describeValue, rejectUnknownOptions } from "../../options.ts";
import { parseOperation, parseResourceType } from "../access/words.ts";
import type { Setup } from "./api.ts";

/** @throws OptionError naming the path */
type Check = (value: unknown, path: string) => void;

function is(expected: string, holds: (value: unknown) => boolean): Check {
  return (value, path) => {
    if (holds(value)) return;
    const shown = typeof value === "object" && value !== null ? "" : `: ${describeValue(value)}`;
    throw new OptionError(path, `Cannot use ${path}${shown}: it must be ${expected}`);
  };
}

const anything: Check = () => {};
const text = is("text that is not empty", (value) => typeof value === "string" && value !== "");
const flag = is("true or false", (value) => typeof value === "boolean");
const count = is("a whole number from 1", (value) => Number.isInteger(value) && Number(value) >= 1);
const object = is("an object", (value) => typeof value === "object" && value !== null && !Array.isArray(value));
const oneOf = (...allowed: string[]): Check => is(`one of ${allowed.join(", ")}`, (value) => allowed.includes(value as string));
const each = (names: readonly string[], check: Check): Record<string, Check> => Object.fromEntries(names.map((name) => [name, check]));

function list(check: Check): Check {
  return (value, path) => {
    is("a list", Array.isArray)(value, path);
    for (const [at, item] of (value as unknown[]).entries()) check(item, `${path}[${at}]`);
  };
}

function byName(check: Check): Check {
  return (value, path) => {
    object(value, path);
    for (const [name, given] of Object.entries(value as object)) {
      text(name, `a name in ${path}`);
      check(given, `${path}.${name}`);
    }
  };
}

function fields(required: Record<string, Check>, optional: Record<string, Check>): Check {
  return (value, path) => {
    object(value, path);
    const given = value as Record<string, unknown>;
    if ("password" in given) throw new OptionError(path, `Cannot use ${path}.password: passwords stay out of a set-up; use \`ottla user\``);
    rejectUnknownOptions(path, given, Object.keys({ ...required, ...optional }));
    for (const [name, check] of Object.entries({ ...required, ...optional }))
      if (name in required || given[name] !== undefined) check(given[name], `${path}.${name}`);
  };
}

function schema(more: Record<string, Check> = {}): Check {
  const references: Check = (value, path) => list(schema({ name: text }))(value, path);
  return fields(
    { type: oneOf("AVRO", "JSON", "PROTOBUF"), schema: is("a schema, as text or as JSON", Boolean), ...more },
    { subject: text, references, normalize: flag, idLocation: oneOf("prefix", "header") },
  );
}

const codecOrSchema: Check = (value, path) => {
  if (typeof Object(value).decode !== "function") (Array.isArray(value) ? list(schema()) : schema())(value, path);
};
const topic = fields(
  { name: text },
  { partitions: count, replicationFactor: count, configs: object, key: codecOrSchema, value: codecOrSchema, tombstones: flag },
);
const word = (parse: (word: string) => string | undefined, names: string[]): Check =>
  is(`one of ${names.join(", ")}`, (value) => typeof value === "string" && names.includes(parse(value) ?? ""));
const operation = word(parseOperation, ["all", ...new Set(Object.values(operationsOn).flat())]);
const acl = fields(
  { operation, resourceType: word(parseResourceType, Object.keys(operationsOn)), resource: text },
  { prefixed: flag, host: text, deny: flag },
);
const topicName: Check = (value, path) => text(Object(value).name ?? value, path);
const rights = fields(
  {},
  {
    ...each([...operationsOn.topic, "all"], list(topicName)),
    ...each(["groups", "shareGroups", "transactionalIds"], list(text)),
    cluster: list(operation),
    acls: list(acl),
  },
);
const quota = fields(
  { limits: fields({}, each([...clientQuotaKinds, ...addressQuotaKinds], anything)) },
  each(["user", "clientId", "ip"], (value, path) => value === null || text(value, path)),
);
const topics = list((value, path) => (typeof value === "string" ? text : topic)(value, path));

/** @throws OptionError */
export function checkShape(setup: Setup): void {
  fields(
    {},
    { cluster: text, partial: flag, topics, users: byName(rights), quotas: list(quota), defaults: object, groups: byName(object) },
  )(setup, "setup");
  // An environment variable that is not set must not let the set-up through to any cluster.
  if ("cluster" in setup) text(setup.cluster, "setup.cluster");
}

/** @throws OptionError if two entries are for the same thing, because one would undo the other */
export function rejectRepeated(option: string, names: readonly string[]): void {
  const seen = new Set<string>();
  const twice = names.find((name) => seen.size === seen.add(name).size);
  if (twice !== undefined) throw new OptionError(option, `Cannot use setup.${option}: it has two entries for ${twice}; merge them`);
}
