import type { SchemaCatalog } from "@ottla/metadata";
import type { CompatibilityPolicy } from "@ottla/schemas/internal";
import type { Call } from "./call.ts";
import { RegistryError, shown } from "./errors.ts";
import { objectOf, rejectUnsupported } from "./input.ts";
import { liveVersions } from "./versions.ts";

const LEVELS = ["NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"];
const POLICIES = ["STRICT", "LENIENT"] as const;
const MODES = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"];
const UNSUPPORTED = [
  "alias",
  "aliasForDeks",
  "compatibilityGroup",
  "defaultMetadata",
  "overrideMetadata",
  "defaultRuleSet",
  "overrideRuleSet",
  "validateFields",
];

interface EffectiveSettings {
  readonly compatibility: string;
  /** Null leaves it to the new schema. */
  readonly compatibilityPolicy: CompatibilityPolicy | null;
  readonly normalize: boolean;
  readonly mode: string;
}

/** Each setting is the subject's own, or else the registry's, or else the default. */
export function effectiveSettings(catalog: SchemaCatalog, subject: string | null): EffectiveSettings {
  const [own, all] = [catalog.settings(subject), catalog.settings(null)];
  return {
    compatibility: own.compatibility ?? all.compatibility ?? "BACKWARD",
    compatibilityPolicy: POLICIES.find((each) => each === (own.compatibilityPolicy ?? all.compatibilityPolicy)) ?? null,
    normalize: own.normalize ?? all.normalize ?? false,
    mode: all.mode === "READONLY_OVERRIDE" ? all.mode : (own.mode ?? all.mode ?? "READWRITE"),
  };
}

/** @throws RegistryError NOT_PERMITTED */
export function requireWritable(catalog: SchemaCatalog, subject: string | null): void {
  const { mode } = effectiveSettings(catalog, subject);
  if (!mode.startsWith("READONLY")) return;
  const path = subject === null || mode !== catalog.settings(subject).mode ? "/mode" : `/mode/${subject}`;
  throw new RegistryError("NOT_PERMITTED", `${nameOf(subject)} is in read-only mode; change that with PUT ${path}`);
}

export async function getConfig({ access, store, query }: Call, subject: string | null): Promise<object> {
  if (subject !== null) access.require("read", subject);
  const catalog = await store.latest();
  if (subject !== null && !query.flag("defaultToGlobal") && !hasConfig(catalog, subject))
    throw new RegistryError("CONFIG_NOT_SET", `${nameOf(subject)} has no config of its own; defaultToGlobal=true returns the registry's`);
  return configBody(catalog, subject);
}

export async function setConfig({ access, store, body }: Call, subject: string | null): Promise<object> {
  access.require("configure", subject);
  const fields = objectOf(body);
  rejectUnsupported(fields, UNSUPPORTED);
  const { compatibility = fields["compatibilityLevel"], compatibilityPolicy, normalize } = fields;
  if (isGiven(normalize) && typeof normalize !== "boolean")
    throw new RegistryError("INVALID_REQUEST", `"normalize" is ${shown(normalize)}; it must be true or false`);
  const settings = {
    ...(isGiven(compatibility) && { compatibility: oneOf("compatibility", compatibility, LEVELS) }),
    ...(isGiven(compatibilityPolicy) && { compatibilityPolicy: oneOf("compatibilityPolicy", compatibilityPolicy, POLICIES) }),
    ...(typeof normalize === "boolean" && { normalize }),
  };
  if (Object.keys(settings).length === 0)
    throw new RegistryError("INVALID_COMPATIBILITY", 'The body sets none of "compatibility", "compatibilityPolicy" and "normalize"');
  await store.change((catalog) => {
    requireWritable(catalog, subject);
    return { kind: "configure", subject, settings, basis: basisOf(catalog, subject) };
  });
  return settings;
}

/** @returns the config before */
export async function deleteConfig({ access, store }: Call, subject: string | null): Promise<object> {
  access.require("configure", subject);
  let before = {};
  await store.change((catalog) => {
    if (subject !== null && !hasConfig(catalog, subject))
      throw new RegistryError("SUBJECT_NOT_FOUND", `${nameOf(subject)} has no config of its own`);
    requireWritable(catalog, subject);
    before = configBody(catalog, subject);
    const settings = { compatibility: null, compatibilityPolicy: null, normalize: null };
    return { kind: "configure", subject, settings, basis: basisOf(catalog, subject) };
  });
  return before;
}

export async function getMode({ access, store, query }: Call, subject: string | null): Promise<object> {
  if (subject !== null) access.require("read", subject);
  const catalog = await store.latest();
  if (subject !== null && !query.flag("defaultToGlobal") && catalog.settings(subject).mode === undefined)
    throw new RegistryError("MODE_NOT_SET", `${nameOf(subject)} has no mode of its own; defaultToGlobal=true returns the registry's`);
  return { mode: effectiveSettings(catalog, subject).mode };
}

export async function setMode({ access, store, query, body }: Call, subject: string | null): Promise<object> {
  access.require("configure", subject);
  const mode = oneOf("mode", objectOf(body)["mode"], MODES);
  // Ids are shared by all subjects: an import of the highest one would end registration for everybody.
  if (mode === "IMPORT") access.require("configure", null);
  await store.change((catalog) => {
    const startsImport = mode === "IMPORT" && effectiveSettings(catalog, subject).mode !== mode;
    const subjects = subject === null ? catalog.subjects() : [subject];
    if (startsImport && !query.flag("force") && subjects.some((each) => liveVersions(catalog, each).length > 0))
      throw new RegistryError("NOT_PERMITTED", `${nameOf(subject)} has schemas already; add force=true to import all the same`);
    return { kind: "configure", subject, settings: { mode }, basis: basisOf(catalog, subject) };
  });
  return { mode };
}

/** @returns the mode before */
export async function deleteMode({ access, store }: Call, subject: string | null): Promise<object> {
  access.require("configure", subject);
  let before = {};
  await store.change((catalog) => {
    const { mode } = catalog.settings(subject);
    if (subject !== null && mode === undefined) throw new RegistryError("SUBJECT_NOT_FOUND", `${nameOf(subject)} has no mode of its own`);
    before = { mode: mode ?? effectiveSettings(catalog, subject).mode };
    return { kind: "configure", subject, settings: { mode: null }, basis: basisOf(catalog, subject) };
  });
  return before;
}

function hasConfig(catalog: SchemaCatalog, subject: string): boolean {
  const { compatibility, compatibilityPolicy, normalize } = catalog.settings(subject);
  return (compatibility ?? compatibilityPolicy ?? normalize) !== undefined;
}

/** Older clients reject unknown fields, so the newer ones are left out until they are set. */
function configBody(catalog: SchemaCatalog, subject: string | null): object {
  const [own, all] = [catalog.settings(subject), catalog.settings(null)];
  return {
    compatibilityLevel: effectiveSettings(catalog, subject).compatibility,
    compatibilityPolicy: own.compatibilityPolicy ?? all.compatibilityPolicy,
    normalize: own.normalize ?? all.normalize,
  };
}

function basisOf(catalog: SchemaCatalog, subject: string | null): string | undefined {
  return subject === null ? undefined : catalog.basis(subject);
}

function isGiven(value: unknown): boolean {
  return value !== undefined && value !== null;
}

function oneOf(name: string, value: unknown, allowed: readonly string[]): string {
  const found = allowed.find((each) => typeof value === "string" && each === value.toUpperCase());
  if (found !== undefined) return found;
  const kind = name === "mode" ? "INVALID_MODE" : "INVALID_COMPATIBILITY";
  throw new RegistryError(kind, `"${name}" is ${shown(value)}; it must be one of ${allowed.join(", ")}`);
}

function nameOf(subject: string | null): string {
  return subject === null ? "The registry" : `Subject "${subject}"`;
}
