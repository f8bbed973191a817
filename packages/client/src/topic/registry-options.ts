import type { SecurityOptions, TlsOptions } from "../transport/security.ts";
import { OptionError } from "../errors.ts";
import { rejectUnknownOptions } from "../options.ts";
import type { SchemaRegistryOptions } from "./topic-codec.ts";

type Login = Required<Pick<SchemaRegistryOptions, "username" | "password">>;

/**
 * Validates the client's option `schemaRegistry`. A user and password in a URL move to `username` and `password`, so the URLs of the result
 * can be shown. No error quotes a value, because any of them may hold a secret.
 * @throws OptionError
 */
export function parseSchemaRegistry(option: string | SchemaRegistryOptions, clusterTls?: SecurityOptions["tls"]): SchemaRegistryOptions {
  const options = typeof option === "string" ? { url: option } : option;
  if (typeof options !== "object" || options === null || Array.isArray(options) || options instanceof URL)
    throw invalid("", 'it must be a URL as text, such as "http://registry:8081", or an object with url');
  // A simulation passes `request`, a function in place of HTTP. It is not one of the options that an error should suggest.
  const { request: _, ...named }: SchemaRegistryOptions & { readonly request?: unknown } = options;
  rejectUnknownOptions("schemaRegistry", named, ["url", "username", "password", "token", "headers", "tls"]);
  const urls = [options.url].flat().map(parseUrl);
  if (urls.length === 0) throw invalid(".url", "the list is empty");
  const credentials = credentialsOf(options, urls);
  const { token, headers, tls } = options;
  if (token !== undefined && typeof token !== "function" && (typeof token !== "string" || token === ""))
    throw invalid(".token", "it must be a token, or a function that returns one");
  if (token !== undefined && credentials !== null) throw invalid(".token", "there is a username too; give one of them");
  if (headers !== undefined && !(isObject(headers) && Object.values(headers).every((value) => typeof value === "string")))
    throw invalid(".headers", "it must be an object whose values are text");
  if (tls !== undefined && typeof tls !== "function") {
    if (!isObject(tls)) throw invalid(".tls", "it must be an object with ca, or cert and key; an https: URL turns TLS on");
    rejectUnknownOptions("schemaRegistry.tls", tls, ["ca", "cert", "key"]);
    if ((tls.cert === undefined) !== (tls.key === undefined)) throw invalid(".tls", "give both cert and key, or neither");
  }
  const shown = urls.map(({ origin, pathname }) => origin + pathname.replace(/\/$/, ""));
  const clusterTrust = trustOf(clusterTls);
  return {
    ...options,
    ...credentials,
    ...(clusterTrust !== undefined && { clusterTrust }),
    url: typeof options.url === "string" ? shown.join() : shown,
  };
}

/** Undefined for a client without CAs of its own. */
function trustOf(tls: SecurityOptions["tls"]): SchemaRegistryOptions["clusterTrust"] {
  const trusted = ({ ca, crl }: TlsOptions): TlsOptions => ({ ca, crl });
  if (typeof tls === "function") return tls().ca === undefined ? undefined : () => trusted(tls());
  return typeof tls === "object" && tls.ca !== undefined ? trusted(tls) : undefined;
}

function parseUrl(text: unknown): URL {
  const url = typeof text === "string" && URL.canParse(text) ? new URL(text) : null;
  if (url === null || (url.protocol !== "http:" && url.protocol !== "https:"))
    throw invalid("", 'it needs an http: or https: URL, such as "http://registry:8081", or { url: [...] } for several');
  // A password with an unescaped "/", "?" or "#" ends up in these parts.
  if (url.search !== "" || url.hash !== "" || url.pathname.includes("@"))
    throw invalid("", 'its URL must have no "?" or "#", and no "@" in the path; write special characters of a password as %XX');
  return url;
}

function credentialsOf({ username, password }: SchemaRegistryOptions, urls: readonly URL[]): Login | null {
  const all: Login[] = urls
    .filter((url) => url.username !== "" || url.password !== "")
    .map((url) => ({ username: unescaped(url.username), password: unescaped(url.password) }));
  if (username !== undefined || password !== undefined) {
    if (typeof username !== "string" || (typeof password !== "string" && typeof password !== "function"))
      throw invalid("", "give both username and password, as text");
    all.push({ username, password });
  }
  const [first = null] = all;
  if (all.some((each) => each.username !== first?.username || each.password !== first.password))
    throw invalid("", "it has different users or passwords; give them once, as username and password");
  return first;
}

function unescaped(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalid("", 'the user or password in its URL has a "%" that begins no escape; write it as %25');
  }
}

function isObject(value: unknown): boolean {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function invalid(field: string, why: string): OptionError {
  return new OptionError("schemaRegistry", `Cannot use schemaRegistry${field}: ${why}`);
}
