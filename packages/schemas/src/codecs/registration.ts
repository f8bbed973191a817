import type { SchemaReference } from "../formats/schema.ts";
import { referredSubject } from "../registry/contexts.ts";
import { isNotRegistered, SchemaRegistryError } from "../registry/errors.ts";
import type { RegistrySchema, SchemaRegistry, SubjectVersion } from "../registry/schema-registry.ts";
import type { OwnSchema } from "./value-format.ts";

interface RegistrationOptions {
  readonly autoRegister: boolean;
  readonly normalize: boolean;
  readonly referenceSubjects: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
  /** Whether the schema's id becomes part of each key's bytes. Only the first version of the subject is then registered. */
  readonly isInKeyBytes: boolean;
}

/** Finds the id of a program's schema in a subject, and registers the schema and its references if that is needed and wanted.
 * @throws SchemaRegistryError */
export async function findOrRegister(
  registry: SchemaRegistry,
  subject: string,
  own: OwnSchema,
  options: RegistrationOptions,
): Promise<SubjectVersion> {
  const versions = new Map<string, number>();
  const subjects = new Map(Object.entries(options.referenceSubjects));

  async function ensure(subject: string, given: OwnSchema): Promise<SubjectVersion> {
    const { type, text, references: needed } = given;
    const references: SchemaReference[] = [];
    for (const { name, schema } of needed) {
      const named = subjects.get(name) ?? name;
      const version = versions.get(name) ?? (await ensure(referredSubject(subject, named), schema)).version;
      versions.set(name, version);
      references.push({ name, subject: named, version });
    }
    const schema: RegistrySchema = { type, text, references };
    // Looking up comes first, because it needs no permission to write, and works while a registry is read-only.
    try {
      return await registry.lookUp(subject, schema, options);
    } catch (error) {
      if (!isNotRegistered(error)) throw error;
      const reordered = references.length > 1 ? await lookUpReordered(subject, schema) : null;
      if (reordered !== null) return reordered;
      if (!options.autoRegister) throw notRegistered(subject, error as SchemaRegistryError);
    }
    // The second lookup finds this schema if another process has just registered it as the first version.
    if (given === own && options.isInKeyBytes && (await hasVersions(subject)))
      return await registry.lookUp(subject, schema, options).catch((error: unknown) => {
        throw isNotRegistered(error) ? changedKeySchema(subject) : error;
      });
    await registry.register(subject, schema, options).catch((error: unknown) => {
      throw withPolicyHint(error);
    });
    return await lookUpNew(subject, schema);
  }

  function hasVersions(subject: string): Promise<boolean> {
    return registry.version(subject, "latest", options).then(
      () => true,
      (error: unknown) => (isNotRegistered(error) ? false : Promise.reject(error)),
    );
  }

  /** To a registry, the same references in another order are another schema. This tries the order of the latest version. */
  async function lookUpReordered(subject: string, schema: RegistrySchema): Promise<SubjectVersion | null> {
    try {
      const order = (await registry.version(subject, "latest", options)).references.map(({ name }) => name);
      const references = schema.references.toSorted((a, b) => order.indexOf(a.name) - order.indexOf(b.name));
      return await registry.lookUp(subject, { ...schema, references }, options);
    } catch (error) {
      if (isNotRegistered(error)) return null;
      throw error;
    }
  }

  /** Another node of the registry may answer this, before it has heard of the registration. */
  function lookUpNew(subject: string, schema: RegistrySchema): Promise<SubjectVersion> {
    return registry.lookUp(subject, schema, options).catch((cause: unknown) => {
      if (!isNotRegistered(cause)) throw cause;
      throw new SchemaRegistryError(`The schema registry does not find the new version of subject "${subject}" yet`, {
        retriable: true,
        cause,
      });
    });
  }

  return ensure(subject, own);
}

/** Other registries do not act on a schema's request for LENIENT, and name the problem only by this code. */
function withPolicyHint(error: unknown): unknown {
  if (!(error instanceof SchemaRegistryError) || error.status !== 409 || !/added.to.open.content.model/i.test(error.message)) return error;
  return new SchemaRegistryError(
    `${error.message}. To add optional fields on this registry, set the subject's compatibilityPolicy to LENIENT, or give jsonSchema() the option closed from a subject's first version on`,
    { status: 409, errorCode: error.errorCode ?? undefined, retriable: false, cause: error },
  );
}

function notRegistered(subject: string, cause: SchemaRegistryError): SchemaRegistryError {
  return new SchemaRegistryError(
    `This program's schema is not a version of subject "${subject}", and autoRegister is false. Register it with \`ottla schema register\``,
    { status: 404, errorCode: cause.errorCode ?? undefined, retriable: false, cause },
  );
}

/**
 * A key's bytes include its schema id, so a new version moves keys to other partitions. Hashing the key without the id is no fix: other
 * clients hash all its bytes, and would choose other partitions than we do.
 */
function changedKeySchema(subject: string): SchemaRegistryError {
  return new SchemaRegistryError(
    `This program's schema for keys differs from the versions of subject "${subject}". A schema's id is part of each key's bytes, so with a new version keys would move to other partitions, and compaction would keep their older records. Return to the registered schema, or use a new topic whose key codec is string() or has idLocation: "header". To accept the new keys, register the schema with \`ottla schema register\``,
    { retriable: false },
  );
}
