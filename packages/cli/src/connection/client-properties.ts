import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { SecurityOptions, TlsOptions } from "@ottla/client";
import { decodeText, messageOf } from "@ottla/host";
import { shellQuote, withoutCredentials } from "@ottla/protocol";
import { insteadOfJavaPlugin, parseProperties } from "@ottla/settings";
import { readCredentialFile } from "../credential-files.ts";
import { UsageError } from "../exit-codes.ts";
import { type Environment, parsePairs, saslMechanisms } from "../security-flags.ts";
import { decodeSettings } from "../text-files.ts";
import { jaasOption, jaasOptions } from "./jaas.ts";

const securityProtocols = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] as const;
const JKS_MAGIC = /^(feedfeed|cececece)/;
const DER_SEQUENCE = /^308[0-3]/;

/**
 * The connection settings in the .properties file of a Kafka client, under Java's names or librdkafka's. Other settings are ignored,
 * unless they restrict TLS. Each part is checked only when it is asked for, so that a flag can replace a part that is unusable. Errors
 * never quote a value that may be secret.
 */
export class ClientProperties {
  readonly #path: string;
  readonly #properties: ReadonlyMap<string, ReturnType<typeof parseProperties>[number]>;

  /** @throws UsageError, as do all methods */
  constructor(path: string) {
    this.#path = path;
    const text = decodeSettings(path, readBytes(path, `Cannot read ${path}`));
    this.#properties = new Map(parseProperties(text).map((property) => [property.name, property]));
    if (![...this.#properties.keys()].some((name) => /^(bootstrap|metadata|security|sasl|ssl|schema|client)\./.test(name)))
      throw this.#error("it has no setting of a Kafka client, such as bootstrap.servers=HOST:PORT or security.protocol=SASL_SSL");
  }

  bootstrap(): string | undefined {
    const entries = (this.#get("bootstrap.servers") ?? this.#get("metadata.broker.list"))?.split(",") ?? [];
    // Java's client accepts, and ignores, empty entries and a listener's name before an address.
    const addresses = entries.map((entry) => entry.trim().replace(/^[\w.-]+:\/\//, "")).filter((address) => address !== "");
    return addresses.join(",") || undefined;
  }

  /** @param given TLS options from flags; they replace the file's stores */
  tls(given: TlsOptions): SecurityOptions["tls"] {
    if (!this.#securityProtocol().endsWith("SSL")) return undefined;
    const tls = { ...this.trust(given), ...(given.cert === undefined && this.#clientCertificate()), ...given };
    return Object.keys(tls).length === 0 ? true : tls;
  }

  /** Which brokers to trust. Rejects a restriction of TLS that the command cannot enforce. */
  trust(given: TlsOptions = {}): Pick<TlsOptions, "ca" | "crl"> {
    const unmet = [...this.#properties].find(([name, { value }]) => restrictsTls(name, value.trim()))?.[0];
    if (unmet !== undefined)
      throw this.#error(
        `this command cannot enforce ${unmet}: it uses TLS 1.2 or 1.3 with the cipher suites of Node.js. If that is enough, remove the setting`,
      );
    const inline = (): string | undefined => this.#get("ssl.truststore.certificates") ?? this.#get("ssl.ca.pem");
    const ca = given.ca ?? inline() ?? this.#store("ssl.truststore.location", "ssl.ca.location");
    const crl = given.crl ?? this.#store("ssl.crl.location");
    return { ...(ca !== undefined && { ca }), ...(crl !== undefined && { crl }) };
  }

  /** @param hasLogin whether flags give the credentials */
  login(hasLogin: boolean): Pick<SecurityOptions, "user" | "saslMechanism"> & { readonly password?: string } {
    const protocol = this.#securityProtocol();
    if (!protocol.startsWith("SASL")) return {};
    const named = (this.#get("sasl.mechanism") ?? this.#get("sasl.mechanisms"))?.toUpperCase();
    const saslMechanism = saslMechanisms.find((mechanism) => mechanism === named);
    if (hasLogin) return saslMechanism === undefined || saslMechanism === "OAUTHBEARER" ? {} : { saslMechanism };
    if (named === "OAUTHBEARER" || named === "AWS_MSK_IAM")
      throw this.#error(`sasl.mechanism=${named} needs a token, which this command does not fetch: pass one with --token-file`);
    if (named !== undefined && saslMechanism === undefined)
      throw this.#error(
        `sasl.mechanism${named === "GSSAPI" ? "=GSSAPI (Kerberos)" : ""} is not supported: use ${saslMechanisms.join(", ")}`,
      );
    const jaas = this.#get("sasl.jaas.config") ?? "";
    const user = jaasOption(jaas, "username") ?? this.#get("sasl.username");
    const password = jaasOption(jaas, "password") ?? this.#get("sasl.password");
    if (user === undefined || password === undefined)
      throw this.#error(
        `security.protocol=${protocol} needs sasl.jaas.config with username="…" password="…"; in straight quotes, on one line or with \\ at the end of each line. Or pass --user and --password-file`,
      );
    return { user, password, ...(saslMechanism !== undefined && { saslMechanism }) };
  }

  /** What goes with a token. Confluent Cloud demands the cluster and the identity pool. */
  saslExtensions(): Record<string, string> {
    const listed = this.#get("sasl.oauthbearer.extensions");
    const inJaas = [...jaasOptions(this.#get("sasl.jaas.config") ?? "")].filter(([name]) => name.startsWith("extension_"));
    return {
      ...(listed !== undefined && parsePairs(`${this.#path}: sasl.oauthbearer.extensions`, listed)),
      ...Object.fromEntries(inJaas.map(([name, value]) => [name.slice("extension_".length), value])),
    };
  }

  /** The schema registry, as the `OTTLA_SCHEMA_REGISTRY…` variables would name it; null if the file has none.
   * @param clusterToken the variables with the token for the brokers, which the file may share with the registry */
  registryVariables(clusterToken: Environment): Environment | null {
    const url = this.#get("schema.registry.url")?.split(",")[0]?.trim();
    if (url === undefined) return null;
    const userInfo = this.#get("basic.auth.user.info") ?? this.#get("schema.registry.basic.auth.user.info");
    if (userInfo?.includes(":") === false) throw this.#error("basic.auth.user.info must be USER:PASSWORD");
    const inherited = this.#get("basic.auth.credentials.source")?.toUpperCase() === "SASL_INHERIT" ? this.login(false) : null;
    const truststore = "schema.registry.ssl.truststore.location";
    const bearer = (name: string): string | undefined =>
      this.#get(`bearer.auth.${name}`) ?? this.#get(`schema.registry.bearer.auth.${name}`);
    const inheritsToken = bearer("credentials.source")?.toUpperCase() === "SASL_OAUTHBEARER_INHERIT";
    const headers = Object.entries({
      "target-sr-cluster": bearer("logical.cluster"),
      "Confluent-Identity-Pool-Id": bearer("identity.pool.id") ?? (inheritsToken ? this.saslExtensions().identityPoolId : undefined),
    }).flatMap(([name, value]) => (value === undefined ? [] : `${name}=${value}`));
    return {
      OTTLA_SCHEMA_REGISTRY: url,
      OTTLA_SCHEMA_REGISTRY_HEADERS: headers.join(),
      OTTLA_SCHEMA_REGISTRY_USER: inherited?.user ?? userInfo?.slice(0, userInfo.indexOf(":")),
      OTTLA_SCHEMA_REGISTRY_PASSWORD: inherited?.password ?? userInfo?.slice(userInfo.indexOf(":") + 1),
      OTTLA_SCHEMA_REGISTRY_TOKEN: bearer("token"),
      ...(inheritsToken && clusterToken),
      OTTLA_SCHEMA_REGISTRY_CA: this.#store(truststore) === undefined ? undefined : this.#location(truststore),
    };
  }

  #securityProtocol(): (typeof securityProtocols)[number] {
    const named = this.#get("security.protocol")?.toUpperCase();
    const unused = named === undefined ? [...this.#properties.keys()].find((name) => /^(sasl|ssl)\.[a-z.]+$/.test(name)) : undefined;
    if (unused !== undefined)
      throw this.#error(`${unused} has no effect without security.protocol: set that to one of ${securityProtocols.join(", ")}`);
    const protocol = securityProtocols.find((one) => one === (named ?? "PLAINTEXT"));
    if (protocol !== undefined) return protocol;
    throw this.#error(`security.protocol must be one of ${securityProtocols.join(", ")}, without quotes or a comment after it`);
  }

  #clientCertificate(): TlsOptions {
    const cert = this.#get("ssl.keystore.certificate.chain") ?? this.#store("ssl.keystore.location", "ssl.certificate.location");
    if (cert === undefined) return {};
    const key = this.#get("ssl.keystore.key") ?? this.#store("ssl.key.location");
    const passphrase = this.#get("ssl.key.password");
    return { cert, ...(key !== undefined && { key }), ...(passphrase !== undefined && { passphrase }) };
  }

  /** The PEM text in the file that the first of these settings names. The content decides the type, because names and types often lie. */
  #store(...names: string[]): string | undefined {
    for (const name of names) {
      const file = this.#location(name);
      if (file === undefined) continue;
      const bytes = readBytes(file, `${this.#path}: cannot read the file of ${name}`);
      const text = decodeText(bytes, { lenient: true });
      if (text.includes("-----BEGIN ")) return text;
      throw this.#error(`${name}=${file} ${conversionAdvice(name, file, bytes.toString("hex", 0, 4))}`);
    }
    return undefined;
  }

  /** A relative path is looked up beside this file, then in the working directory. Windows paths often come with single backslashes. */
  #location(name: string): string | undefined {
    const value = this.#properties.get(name)?.value.trim();
    if (!value) return undefined;
    const written = [value, this.#properties.get(name)?.rawValue.trim() ?? value];
    return written.flatMap((path) => [resolve(dirname(this.#path), path), resolve(path)]).find((path) => existsSync(path)) ?? value;
  }

  /** Trimmed, as Kafka does. An empty value counts as none. */
  #get(name: string): string | undefined {
    const property = this.#properties.get(name);
    if (property === undefined) return undefined;
    if (property.problem !== undefined)
      throw this.#error(`${name} on line ${property.line} has an invalid \\u escape; a backslash itself is written \\\\`);
    if (this.#properties.has("config.providers") && /\$\{\w+:.*\}/.test(property.value))
      throw this.#error(`${name} on line ${property.line} uses config.providers, which is not supported: write the value, or use a flag`);
    return property.value.trim() || undefined;
  }

  #error(problem: string): UsageError {
    return new UsageError(`${this.#path}: ${problem}`);
  }
}

function restrictsTls(name: string, value: string): boolean {
  if (value === "") return false;
  if (name === "ssl.enabled.protocols") return !value.includes("TLSv1.2");
  return (
    ["ssl.cipher.suites", "ssl.curves.list", "ssl.sigalgs.list"].includes(name) ||
    (/^(ssl|security)\./.test(name) && insteadOfJavaPlugin(name, value) !== null)
  );
}

function readBytes(path: string, failure: string): Buffer {
  try {
    return readCredentialFile(path);
  } catch (error) {
    throw new UsageError(`${failure}: ${withoutCredentials(messageOf(error))}`);
  }
}

/** @param start the first bytes of the file, in hexadecimal */
function conversionAdvice(setting: string, file: string, start: string): string {
  const isJks = JKS_MAGIC.test(start);
  if (!setting.endsWith("store.location") || !(isJks || DER_SEQUENCE.test(start))) return "contains no certificate or key in PEM";
  const problem = `is a ${isJks ? "JKS" : "PKCS12"} store, and only PEM is supported. Convert it with`;
  if (setting.includes("truststore")) {
    const orFlag = setting.startsWith("schema") ? "" : ", or pass --tls-ca ca.pem";
    return `${problem}\n  keytool -list -rfc -keystore ${shellQuote(file)} > ca.pem\nand name ca.pem there${orFlag}`;
  }
  const toPkcs12 = isJks
    ? `\n  keytool -importkeystore -srckeystore ${shellQuote(file)} -destkeystore client.p12 -deststoretype PKCS12`
    : "";
  return `${problem}${toPkcs12}\n  openssl pkcs12 -in ${isJks ? "client.p12" : shellQuote(file)} -nodes -out client.pem\nand name client.pem there, or pass --tls-cert client.pem`;
}
