import type { SchemaRegistryOptions } from "@ottla/client";
import { SchemaError } from "../formats/errors.ts";
import { schemaLimits } from "../formats/limits.ts";
import type { CompatibilityPolicy, SchemaReference, SchemaSource, SchemaType } from "../formats/schema.ts";
import { contextOf, referredSubject } from "./contexts.ts";
import { isNotRegistered, SchemaRegistryError } from "./errors.ts";
import { httpTransport, type RegistryRequest, type RegistryTransport, shownUrls } from "./http.ts";
import { type RateLimitOptions, waitingOutRateLimits } from "./rate-limits.ts";

/** A schema as a registry stores it. */
export interface RegistrySchema {
  readonly type: SchemaType;
  readonly text: string;
  readonly references: readonly SchemaReference[];
}

/** A version of a subject. */
export interface SubjectVersion extends RegistrySchema {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
  /** Null if the registry has no GUIDs. */
  readonly guid: string | null;
}

/** How a record names its schema: by its id, or by its GUID. */
export type SchemaId = number | string;

export interface RegistryCallOptions {
  readonly signal?: AbortSignal | undefined;
}

/** A schema in a response. What is Avro or empty is left out. */
interface SchemaBody {
  readonly subject?: string | null;
  readonly schema: string;
  readonly schemaType?: SchemaType | null;
  readonly references?: readonly SchemaReference[] | null;
}

interface SubjectConfig {
  readonly compatibilityLevel?: string;
  readonly compatibilityPolicy?: CompatibilityPolicy;
}

interface VersionBody extends SchemaBody {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
  readonly guid?: string | null;
}

/**
 * A client for the HTTP API of Ottla's schema registry, Confluent's, Karapace, Redpanda or Apicurio. It caches nothing, and by default
 * makes one attempt for each request. Every call can reject with a {@link SchemaRegistryError}.
 */
export class SchemaRegistry {
  readonly #transport: RegistryTransport;
  /** What messages call this registry. */
  readonly #name: string;

  /** @param options a URL, the client's option `schemaRegistry`, or a function in place of HTTP
   * @param rateLimits if given, a request with status 429 is repeated, no sooner than its Retry-After says */
  constructor(options: string | SchemaRegistryOptions | { readonly request: RegistryTransport }, rateLimits?: RateLimitOptions) {
    const given = typeof options === "string" ? { url: options } : options;
    const transport = "request" in given ? given.request : httpTransport(given);
    this.#transport = rateLimits === undefined ? transport : waitingOutRateLimits(transport, rateLimits);
    this.#name = "request" in given ? "The schema registry" : `The schema registry at ${shownUrls(given)}`;
  }

  /** All subjects. Some registries cut the list off without saying so, so this asks for more until no new ones come. */
  async subjects(options: RegistryCallOptions & { readonly deleted?: boolean } = {}): Promise<string[]> {
    const path = `/subjects${flag("deleted", options.deleted)}`;
    const page = async (query: string): Promise<string[]> => {
      const names = await this.call<string[]>("GET", path + query, undefined, options);
      if (Array.isArray(names)) return names;
      throw new SchemaRegistryError(`${this.#name} answers without a list of subjects${CHECK_URL}`, { retriable: false });
    };
    const subjects = new Set(await page(""));
    const limit = subjects.size;
    for (let offset = limit; limit > 0; offset += limit) {
      if (offset > MAX_SUBJECTS)
        throw new SchemaRegistryError(`${this.#name} lists more than ${MAX_SUBJECTS} subjects, which is the limit`, { retriable: false });
      const before = subjects.size;
      for (const name of await page(`${options.deleted === true ? "&" : "?"}offset=${offset}&limit=${limit}`)) subjects.add(name);
      if (subjects.size === before) break;
    }
    return [...subjects];
  }

  versions(subject: string, options: RegistryCallOptions & { readonly deleted?: boolean } = {}): Promise<number[]> {
    return this.call("GET", `${subjectPath(subject)}/versions${flag("deleted", options.deleted)}`, undefined, options);
  }

  async version(
    subject: string,
    version: number | "latest",
    options: RegistryCallOptions & { readonly deleted?: boolean } = {},
  ): Promise<SubjectVersion> {
    const path = `${subjectPath(subject)}/versions/${version}${flag("deleted", options.deleted)}`;
    return this.#versionOf(await this.call("GET", path, undefined, options));
  }

  /** @param options `subject` is where the id was probably registered. It selects the context, in which alone an id has a meaning. */
  async schema(id: SchemaId, options: RegistryCallOptions & { readonly subject?: string | undefined } = {}): Promise<RegistrySchema> {
    if (typeof id === "string") return this.#schemaByGuid(id, options);
    const { subject = "" } = options;
    const within = async (scope: string): Promise<RegistrySchema> => {
      const query = scope === "" ? "" : `?subject=${encodeURIComponent(scope)}`;
      return this.#schemaOf(await this.call("GET", `/schemas/ids/${id}${query}`, undefined, options), scope);
    };
    return within(subject).catch((error: unknown) => {
      // Some registries take the subject as a filter, and the writer may have named its subject in another way.
      if (!isNotRegistered(error) || subject === contextOf(subject)) throw error;
      return within(contextOf(subject));
    });
  }

  async #schemaByGuid(guid: string, options: RegistryCallOptions & { readonly subject?: string | undefined }): Promise<RegistrySchema> {
    try {
      return this.#schemaOf(await this.call("GET", `/schemas/guids/${encodeURIComponent(guid)}`, undefined, options), options.subject);
    } catch (cause) {
      if (!isUnknownCall(cause)) throw cause;
      // Any bytes that start with 1 look like a GUID. If this is a registry at all, it is one of the many that have none.
      if (!Array.isArray(await this.call("GET", "/schemas/types", undefined, options))) throw cause;
      throw new SchemaRegistryError(`${this.#name} has no GUIDs`, { status: 404, errorCode: 40403, retriable: false, cause });
    }
  }

  /** Registers a schema, unless the subject has it already. `id` and `version` need the mode IMPORT. */
  async register(
    subject: string,
    schema: RegistrySchema,
    options: RegistryCallOptions & { readonly normalize?: boolean | undefined; readonly id?: number; readonly version?: number } = {},
  ): Promise<{ id: number; guid: string | null }> {
    const path = `${subjectPath(subject)}/versions${flag("normalize", options.normalize)}`;
    const body = { ...bodyOf(schema), id: options.id, version: options.version };
    const { id, guid } = await this.call<Pick<VersionBody, "id" | "guid">>("POST", path, body, options);
    return { id: this.#checkedId(id), guid: guid ?? null };
  }

  /** Finds the version of a subject that has this schema. */
  async lookUp(
    subject: string,
    schema: RegistrySchema,
    options: RegistryCallOptions & { readonly normalize?: boolean | undefined } = {},
  ): Promise<SubjectVersion> {
    return this.#versionOf(await this.call("POST", subjectPath(subject) + flag("normalize", options.normalize), bodyOf(schema), options));
  }

  /** Whether the subject's compatibility level would admit a schema as the next version, and if not, why. */
  async check(
    subject: string,
    schema: RegistrySchema,
    options: RegistryCallOptions = {},
  ): Promise<{ isCompatible: boolean; messages: readonly string[] }> {
    const against = async (suffix: string): Promise<{ isCompatible: boolean; messages: readonly string[] }> => {
      const path = `/compatibility${subjectPath(subject)}/versions${suffix}?verbose=true`;
      const result = await this.call<{ is_compatible: boolean; messages?: string[] | null }>("POST", path, bodyOf(schema), options);
      return { isCompatible: result.is_compatible, messages: result.messages ?? [] };
    };
    try {
      return await against("");
    } catch (error) {
      if (!isUnknownCall(error)) throw error;
    }
    // Some registries compare only with a version that the request names.
    const versions = (await this.versions(subject, options)).toSorted((a, b) => b - a);
    const isTransitive = (await this.config(subject, options)).compatibilityLevel?.endsWith("_TRANSITIVE") === true;
    for (const version of isTransitive ? versions : versions.slice(0, 1)) {
      const result = await against(`/${version}`);
      if (!result.isCompatible) return result;
    }
    return { isCompatible: true, messages: [] };
  }

  /** The settings that are in force for a subject.
   * @internal */
  config(subject: string, options: RegistryCallOptions): Promise<SubjectConfig> {
    const read = (path: string): Promise<SubjectConfig> => this.call("GET", path, undefined, options);
    return read(`/config/${encodeURIComponent(subject)}?defaultToGlobal=true`).catch((error: unknown) => {
      if (error instanceof SchemaRegistryError && error.status === 404) return read("/config");
      throw error;
    });
  }

  /** Fetches all that a schema refers to, directly or not.
   * @throws SchemaError beyond the limit on references */
  async withReferences({ type, text, references }: RegistrySchema, options: RegistryCallOptions = {}): Promise<SchemaSource> {
    const fetched: { name: string; text: string }[] = [];
    const names = new Set<string>();
    const add = async (wanted: readonly SchemaReference[]): Promise<void> => {
      for (const { name, subject, version } of wanted) {
        if (names.has(name)) continue;
        if (names.add(name).size > schemaLimits.references)
          throw new SchemaError(`The schema refers to more than ${schemaLimits.references} others, which is the limit`);
        // Records outlive the versions that their schemas refer to.
        const referred = await this.version(subject, version, { signal: options.signal, deleted: true });
        await add(referred.references);
        fetched.push({ name, text: referred.text });
      }
    };
    await add(references);
    return { type, text, references: fetched };
  }

  /** Any call of the API, such as `call("PUT", "/config/orders-value", { compatibility: "FULL" })`. */
  async call<R>(method: RegistryRequest["method"], path: string, body?: object, { signal }: RegistryCallOptions = {}): Promise<R> {
    const { status, body: text, retryAfterMs } = await this.#transport({ method, path, body: body && JSON.stringify(body) }, signal);
    const result = parseJson(text);
    if (status >= 200 && status < 300 && result !== null) return result as R;
    const retriable = status >= 500 || status === 408 || status === 429;
    const { error_code: errorCode, message } = (result ?? {}) as { error_code?: unknown; message?: unknown };
    if (typeof errorCode === "number" && typeof message === "string")
      throw new SchemaRegistryError(`${this.#name} rejects the request: ${message}`, { status, errorCode, retriable, retryAfterMs });
    throw new SchemaRegistryError(`${this.#name} answers ${method} ${path} with status ${status}${explanation(status, text)}`, {
      status,
      retriable,
      retryAfterMs,
    });
  }

  #schemaOf({ schema, schemaType, references, subject }: SchemaBody, askedFor = ""): RegistrySchema {
    if (typeof schema !== "string")
      throw new SchemaRegistryError(`${this.#name} answers without a schema${CHECK_URL}`, { retriable: false });
    const referrer = contextOf(subject ?? "") || askedFor;
    const qualified = (references ?? []).map((reference) => ({ ...reference, subject: referredSubject(referrer, reference.subject) }));
    return { type: schemaType ?? "AVRO", text: schema, references: qualified };
  }

  #versionOf(body: VersionBody): SubjectVersion {
    return { ...this.#schemaOf(body), subject: body.subject, version: body.version, id: this.#checkedId(body.id), guid: body.guid ?? null };
  }

  #checkedId(id: number): number {
    if (Number.isInteger(id) && id >= 0 && id < 2 ** 31) return id;
    throw new SchemaRegistryError(`${this.#name} answers with the schema id ${JSON.stringify(id)}${CHECK_URL}`, { retriable: false });
  }
}

const MAX_SUBJECTS = 1_000_000;
const CHECK_URL = ". Check that this is the URL of a schema registry: that of an Ottla node ends with /registry";

function isUnknownCall(error: unknown): boolean {
  return error instanceof SchemaRegistryError && (error.status === 404 || error.status === 405) && !isNotRegistered(error);
}

function explanation(status: number, body: string): string {
  // A node or a proxy that keeps a request from the registry says why in a sentence. Pages and JSON are not repeated.
  const isSentence = /^[A-Z][ -~]{30,500}$/.test(body.trim());
  if (isSentence && status >= 400 && status !== 404 && status !== 405) return `: ${body.trim()}`;
  if (status === 401) return ". Check the user and password, or the token";
  if (status === 403) return ". Check the user's permissions";
  if (status === 429) return ". It limits the rate of requests: try again later";
  return status < 500 && status !== 408 ? CHECK_URL : "";
}

function subjectPath(subject: string): string {
  return `/subjects/${encodeURIComponent(subject)}`;
}

function flag(name: string, isSet: boolean | undefined): string {
  return isSet === true ? `?${name}=true` : "";
}

/** Older registries reject `schemaType` and `references`, so their defaults are left out. */
function bodyOf({ type, text, references }: RegistrySchema): SchemaBody {
  return { schema: text, ...(type !== "AVRO" && { schemaType: type }), ...(references.length > 0 && { references }) };
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
