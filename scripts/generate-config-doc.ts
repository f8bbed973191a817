// Writes docs/reference/settings.md and docs/internals/tuning-settings.md from the schema of the settings.
// With --check: says whether it is up to date instead.
import { clusterSettingRows, groupSettingReference, nodeSettingRows, type SettingRow, topicSettingRows } from "@ottla/settings";
import { writeGenerated } from "./support/write-generated.ts";

const nodeRows = nodeSettingRows();
const topics = topicSettingRows();
const groups = groupSettingReference();

/** Timers, buffers and bookkeeping that fit by themselves, or that a tool sets. The manual only names them. */
const TUNING = [
  /^controller\.(heartbeat|election|log)\./,
  /^broker\.heartbeat\./,
  /^queued\./,
  /^(socket\.request\.max\.bytes|fetch\.max\.bytes|max\.incremental\.fetch\.session\.cache\.slots)$/,
  /^(log\.)?index\.interval\.bytes$/,
  /^log\.(cache\.bytes|cleaner\.backoff\.ms)$/,
  /^compression\.\w+\.level$/,
  /^remote\.backup\.check\.bytes$/,
  /^group\.(initial\.rebalance\.delay|lag\.sample\.interval)\.ms$/,
  /^(group\.)?(consumer|share)\.heartbeat\.interval\.ms$/,
  /^group\.((consumer\.|share\.)?max\.size|share\.max\.share\.sessions|m(in|ax)\.session\.timeout\.ms)$/,
  /^offsets\.retention\.check\.interval\.ms$/,
  /^sasl\.(server\.max\.receive\.size|oauthbearer\.jwks\.endpoint\.(refresh|retry)\.)/,
  /^connection\.failed\.authentication\.delay\.ms$/,
  /^mirror\.(?!source$)/,
  /\.replication\.throttled\./,
];
const isTuning = ({ name }: SettingRow): boolean => TUNING.some((pattern) => pattern.test(name));
const everyday = (rows: readonly SettingRow[]): SettingRow[] => rows.filter((row) => !isTuning(row));

/** Kafka's topic settings that Ottla translates into its own, instead of ignoring them. */
const TRANSLATED = new Set(["flush.messages", "flush.ms", "message.timestamp.difference.max.ms"]);
const translated = topics.withoutEffect.filter(({ name }) => TRANSLATED.has(name));
const ignored = topics.withoutEffect.filter(({ name }) => !TRANSLATED.has(name));

const text = `# Settings reference

<!-- Generated from packages/settings/src by npm run generate. Do not edit. -->

Settings have Kafka's names wherever Kafka has the same setting.

| Kind | How to set it |
|---|---|
| [Node settings](#node-settings) | A file, an environment variable or a flag. Changes need a restart. |
| [Dynamic broker settings](#dynamic-broker-settings) | \`ottla config alter\` |
| [Topic settings](#topic-settings) | \`ottla topic create --config\` and \`ottla topic alter --set\` |
| [Group settings](#group-settings) | \`ottla group config --set\` |

Numbers are whole, unless their range says "a number". Without a range, they go from 1 to 2147483647. Durations and sizes have the unit that ends the name: \`.ms\`, \`.minutes\`, \`.hours\` or \`.bytes\`. In the settings of a node, the \`ottla\` command and the console, you may write a unit instead, such as \`7d\`, \`90s\`, \`10GB\` (powers of 1000) or \`10GiB\` (powers of 1024). Any value above 2^53 - 1, such as 9223372036854775807, means no limit. If a duration has several names, the finest unit wins, as in Kafka: \`log.retention.ms\` overrides \`log.retention.minutes\` and \`log.retention.hours\`, whatever their sources.

## Configure a node

Each source overrides the ones above it, one setting at a time.

| Source | Example |
|---|---|
| The default | |
| A file given with \`ottla start --config server.properties\` | \`log.segment.bytes=1048576\` |
| A Kafka environment variable | \`KAFKA_LOG_SEGMENT_BYTES\`, overridden by \`KAFKA_CFG_LOG_SEGMENT_BYTES\` |
| An Ottla environment variable | \`OTTLA_LOG_SEGMENT_BYTES\` |
| A flag | \`--log-segment-bytes 1048576\` or \`--log.segment.bytes 1048576\` |

Any value can come [from a file](tls.md#secrets-in-files), which is useful for secrets. The container image also understands the [variables of Kafka's images](kafka-images.md).

The file is UTF-8 in \`.properties\` format: \`name=value\`, \`name: value\` or \`name value\`. Comments are lines that start with \`#\` or \`!\`. A backslash at the end of a line continues it, and a literal backslash must be doubled: \`data.dir=C:\\\\ottla\`. Quotes around a value are removed.

A node reports all problems at once, and \`ottla config check FILE\` does that without starting one. An unknown name is an error, but a Kafka setting that Ottla does not need is ignored with a warning. If it asks for a protection of data or access that the node would lack, such as a Java class that checks logins, the node does not start and says what to set. Variables that are not settings, such as \`KAFKA_HEAP_OPTS\` and Kubernetes' \`OTTLA_SERVICE_HOST\`, are ignored.

## Listener addresses

All listeners are bound to loopback by default, because [security](../operations/security.md) is off by default. \`listeners=SSL://:9092\` opens the Kafka listener to the network. At every start, the node warns about open listeners without encryption or authentication.

Separate several addresses with commas, and put IPv6 addresses in brackets: \`[::1]:9093\`. A listener with port 0 picks a free port. An address of Ottla's own listeners may begin with \`PLAINTEXT://\`, or with its listener's name: \`GRPC://\`, \`HTTP://\` or \`NODE://\`. \`CONTROLLER://\` entries from a Kafka configuration are ignored with a warning.

The \`ssl.*\` settings, \`sasl.enabled.mechanisms\` and \`connections.max.reauth.ms\` can be set [for one listener](tls.md#settings-for-one-listener).

## Node settings

These are read at startup.

${everyday(nodeRows).map(section).join("\n")}
## Dynamic broker settings

These are stored in the cluster and apply immediately. Set them with \`ottla config alter --node ID --set name=value\` or Kafka's tools. \`kafka-reassign-partitions --throttle\` sets the replication rates, and \`--verify\` removes them.

${everyday(clusterSettingRows()).map(section).join("\n")}
## Topic settings

A topic without its own value uses the node's setting.

${overriding([...everyday(topics.effective), ...translated])}
## Ignored topic settings

Kafka's other topic settings are validated and stored, because tools expect them, but have no effect: ${names(ignored)}.

## Group settings

You can set these before the group exists, also with Kafka's tools. A group without its own value uses the node's setting.

${overriding(everyday(groups.effective))}
## Ignored group settings

Kafka's other group settings are validated and stored, but have no effect: ${names(groups.withoutEffect)}.

## Tuning settings

You should not need to change these. \`ottla config list\` explains those of a node, and the internals [explain all of them](../internals/tuning-settings.md).

- Node: ${names(nodeRows.filter(isTuning))}.
- Dynamic: ${names(clusterSettingRows().filter(isTuning))}.
- Topic: ${names(topics.effective.filter(isTuning))}.
- Group: ${names(groups.effective.filter(isTuning))}.
`;

const tuningText = `# Tuning settings

<!-- Generated from packages/settings/src by npm run generate. Do not edit. -->

These are the timers, buffers and bookkeeping that the [settings reference](../reference/settings.md) only names. That page says how to set them.

## Node settings

${nodeRows.filter(isTuning).map(section).join("\n")}
## Dynamic broker settings

${clusterSettingRows().filter(isTuning).map(section).join("\n")}
## Topic settings

${overriding(topics.effective.filter(isTuning))}
## Group settings

${overriding(groups.effective.filter(isTuning))}`;

function names(rows: readonly SettingRow[]): string {
  return rows.map((row) => `\`${row.name}\``).join(", ");
}

function section(row: SettingRow): string {
  const facts = [`Default: ${shown(row.default)}.`];
  if (!["a string", "true or false", "1 to 2147483647"].includes(values(row))) facts.push(`Values: ${plain(values(row))}.`);
  if (row.coarser.length > 0) facts.push(`Also: ${row.coarser.map((name) => `\`${name}\``).join(", ")}.`);
  const doc = /\.(ms|bytes)$/.test(row.name) ? row.doc.replace(/, in (milliseconds|bytes)(?=[.;,])/, "") : row.doc;
  return `### \`${row.name}\`\n\n${plain(doc)}\n\n${facts.join(" ")}\n`;
}

/** Settings of a topic or a group: a table links to the node settings that have the same description, and the others follow. */
function overriding(rows: readonly SettingRow[]): string {
  const twinOf = (row: SettingRow): SettingRow | undefined => nodeRows.find(({ doc }) => doc === row.doc);
  const lines = rows.flatMap((row) => {
    const twin = twinOf(row);
    if (twin === undefined) return [];
    const range = twin.allowed === row.allowed ? "" : `, with the values ${cell(values(row))}`;
    return [`| \`${row.name}\` | [\`${twin.name}\`](#${twin.name.replaceAll(".", "")})${range} |\n`];
  });
  const others = rows.filter((row) => twinOf(row) === undefined);
  return [`| Setting | Overrides the node's |\n|---|---|\n${lines.join("")}`, ...others.map(section)].join("\n");
}

/** Leaves out what the top of the page says about all numbers and addresses. */
function values({ allowed }: SettingRow): string {
  return allowed.replace(/^a whole number from |^one of | \(port \d to 65535.*?separated by commas/g, "");
}

function shown(value: string): string {
  return value === "" ? "empty" : `\`${value}\``;
}

function cell(value: string): string {
  return plain(value).replaceAll("|", "\\|");
}

/** `<ms>` is not meant as HTML. */
function plain(value: string): string {
  return value.replaceAll("<", "&lt;");
}

writeGenerated("docs/reference/settings.md", text);
writeGenerated("docs/internals/tuning-settings.md", tuningText);
