import { ObjectStoreError } from "./object-store.ts";

export interface S3Location {
  readonly kind: "s3";
  readonly bucket: string;
  /** Empty, or ends with "/". */
  readonly prefix: string;
  readonly endpoint: string | undefined;
  readonly region: string | undefined;
  readonly pathStyle: boolean | undefined;
  readonly encryption: "AES256" | "aws:kms" | undefined;
  readonly kmsKeyId: string | undefined;
  readonly credentials: "environment" | "chain";
}

/** What the URL of an object store says. */
export type ObjectStoreLocation =
  | S3Location
  | { readonly kind: "file"; readonly url: string }
  | { readonly kind: "path"; readonly path: string }
  | { readonly kind: "memory"; readonly name: string };

const S3_OPTIONS = ["endpoint", "region", "path-style", "sse", "sse-kms-key-id", "credentials"];
const NO_CREDENTIALS = "must not contain credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead";

/** An accepted URL has no place for a secret, so it may be shown.
 * @throws ObjectStoreError "refused", which repeats no part of the URL. Its `cause` is the requirement, as in "must not …". */
export function parseObjectStoreUrl(url: string): ObjectStoreLocation {
  const [, scheme, rest = ""] = /^([a-z][\w+.-]+):(.*)$/is.exec(url) ?? [];
  if (scheme === undefined && url !== "") return { kind: "path", path: url };
  const kind = rest.startsWith("//") ? scheme?.toLowerCase() : undefined;
  if (kind === "s3") return parseS3(rest.slice(2));
  if (kind === "memory" && /^\/\/[\w/-]+$/.test(rest)) return { kind, name: rest.slice(2) };
  if (kind !== "file") refuse("must be s3://bucket/prefix, file:///directory or the path of a directory");
  if (/[?#]/.test(rest)) refuse("must have no options after a directory");
  if (/^\/\/[^/]*@/.test(rest) || !URL.canParse(url)) refuse("must have three slashes before a directory, as in file:///mnt/backups");
  return { kind, url };
}

function parseS3(text: string): S3Location {
  const [path = "", ...query] = text.split("?");
  // A secret key may contain slashes, so the "@" can be anywhere.
  if (text.includes("@")) refuse(NO_CREDENTIALS);
  const [bucket = "", ...folders] = path.replace(/\/$/, "").split("/");
  if (!/^[a-z\d][\w.-]{1,253}[a-z\d]$/i.test(bucket))
    refuse('must begin with the name of a bucket, of 3 or more letters, digits, "." and "-"; a server\'s address goes into ?endpoint=');
  if (!folders.every((folder) => /^(?!\.\.?$)[\w.=-]+$/.test(folder)))
    refuse('must have a prefix of letters, digits, ".", "=", "-" and "_", with one "/" between its parts');

  const options = new URLSearchParams(query.join("?"));
  for (const name of options.keys()) {
    if (/secret|access|token|password/i.test(name) && !S3_OPTIONS.includes(name)) refuse(NO_CREDENTIALS);
    if (!S3_OPTIONS.includes(name)) refuse(`must have no options other than ${S3_OPTIONS.join(", ")}`);
    if (options.getAll(name).length > 1) refuse(`must have the option ${name} only once`);
  }
  const option = (name: string, isValid: (value: string) => boolean, expected: string): string | undefined => {
    const value = options.get(name) ?? undefined;
    if (value !== undefined && !isValid(value)) refuse(`must have ${expected} in the option ${name}`);
    return value;
  };
  const oneOf = <const T extends string>(name: string, values: readonly T[]): T | undefined =>
    option(name, (value) => values.includes(value as T), values.join(" or ")) as T | undefined;

  const pathStyle = oneOf("path-style", ["true", "false"]);
  const encryption = oneOf("sse", ["AES256", "aws:kms"]);
  const kmsKeyId = option("sse-kms-key-id", (value) => /^[\w:/-]+$/.test(value), "the id, alias or ARN of a key");
  if (kmsKeyId !== undefined && encryption !== "aws:kms") refuse("must have sse=aws:kms beside the option sse-kms-key-id");
  return {
    kind: "s3",
    bucket,
    prefix: folders.map((folder) => `${folder}/`).join(""),
    endpoint: option("endpoint", isEndpoint, "an address such as https://host:9000, without credentials,"),
    region: option("region", isRegion, "a name such as eu-west-1"),
    pathStyle: pathStyle === undefined ? undefined : pathStyle === "true",
    encryption,
    kmsKeyId,
    credentials: oneOf("credentials", ["environment", "chain"]) ?? "environment",
  };
}

/** Whether `text` is an HTTP or HTTPS URL without credentials or a query. */
export function isEndpoint(text: string): boolean {
  return /^https?:\/\/[^\s@?#]+$/i.test(text) && URL.canParse(text);
}

export function isRegion(text: string): boolean {
  return /^[\w-]{1,64}$/.test(text);
}

function refuse(requirement: string): never {
  throw new ObjectStoreError("refused", `The URL of an object store ${requirement}`, { cause: requirement });
}
