import { produceCommand } from "../commands/produce.ts";
import { UsageError } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import { keyValues } from "../option-values.ts";
import { clusterAt, connectionOptions, securityIn } from "./connection.ts";
import { Options } from "./options.ts";

const table = {
  ...connectionOptions,
  "broker-list": "value",
  topic: "value",
  property: "values",
  "reader-property": "values",
  "producer-property": "values",
  "command-property": "values",
  "producer.config": "value",
  "compression-codec": "value",
  "request-required-acks": "value",
  sync: "flag",
  timeout: "value",
  "batch-size": "value",
  "message-send-max-retries": "value",
  "retry-backoff-ms": "value",
  "max-block-ms": "value",
  "request-timeout-ms": "value",
  "line-reader": { instead: "ottla produce reads JSON and CSV (--format)" },
} as const;

const lineProperties = ["parse.key", "key.separator", "ignore.error"];

/** Emulates kafka-console-producer by running `ottla produce`: each line of the input becomes a record. */
export async function consoleProducer(args: readonly string[], context: CommandContext): Promise<void> {
  const options = new Options(args, table);
  const line = keyValues("--property", [...options.all("property"), ...options.all("reader-property")]);
  const producer = keyValues("--producer-property", [...options.all("producer-property"), ...options.all("command-property")]);
  const unknown = [...line.keys()].find((name) => !lineProperties.includes(name));
  if (unknown !== undefined)
    throw new UsageError(
      `--property ${unknown} is not supported; the supported properties are ${lineProperties.join(", ")}. For headers, timestamps and null values use ottla produce --format json`,
    );
  const topic = options.need("topic");
  const servers = (options.get("bootstrap-server") ?? options.get("broker-list") ?? options.need("bootstrap-server")).split(",");
  const file = options.get("command-config") ?? options.get("producer.config");
  const security = file === undefined ? {} : await securityIn(file);
  const { bootstrap } = await clusterAt(servers, security, context);
  const codec = options.get("compression-codec") ?? producer.get("compression.type");
  const acks = options.get("request-required-acks") ?? producer.get("acks");
  const words = [
    topic,
    "--bootstrap",
    bootstrap.join(","),
    ...(line.get("parse.key") === "true" ? ["--key-separator", line.get("key.separator") ?? "\\t"] : []),
    ...(codec === undefined ? [] : ["--compression", codec]),
    ...(acks === undefined ? [] : ["--acks", acks === "-1" ? "all" : acks]),
  ];
  await produceCommand({ ...context, env: { ...context.env, ...variablesOf(security) } })
    .exitOverride()
    .parseAsync(words, { from: "user" });
}

/** The environment variables that pass the credentials and the TLS option to `ottla produce`. */
function variablesOf({ user, password, tls }: Awaited<ReturnType<typeof securityIn>>): Record<string, string> {
  if (typeof tls === "object")
    throw new UsageError(
      "A truststore is not supported by this tool; use ottla produce --tls-ca FILE to trust your own certificate authority",
    );
  return {
    ...(user === undefined ? {} : { OTTLA_USER: user, OTTLA_PASSWORD: password ?? "" }),
    ...(tls === true ? { OTTLA_TLS: "true" } : {}),
  };
}
