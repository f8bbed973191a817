import type { Admin, ConfigResource } from "@ottla/client";
import { UsageError } from "../../exit-codes.ts";
import type { CommandContext } from "../../invocation.ts";
import { parseWholeNumber } from "../../option-values.ts";
import { connectionOptions, withCluster } from "./connection.ts";
import { ToolOptions } from "./options.ts";

/**
 * The options of kafka-configs. A "flag" has no value, "values" may be repeated, and `instead` marks an unsupported option and says what to
 * use.
 */
const optionKinds = {
  ...connectionOptions,
  describe: "flag",
  alter: "flag",
  all: "flag",
  "add-config": "values",
  "delete-config": "values",
  "entity-type": "value",
  "entity-name": "value",
  "entity-default": "flag",
  topic: "value",
  broker: "value",
  "broker-defaults": "flag",
  user: "value",
  force: "flag",
  "add-config-file": { instead: "give each setting with --add-config name=value" },
} as const;

/** Emulates kafka-configs: describes and alters settings of topics and brokers, and passwords of users. */
export async function configs(args: readonly string[], context: CommandContext): Promise<void> {
  const options = new ToolOptions(args, optionKinds);
  const action = options.action("describe", "alter");
  const { type, name } = entityOf(options);
  const changes: Changes = {
    set: new Map(options.all("add-config").flatMap(settingsIn)),
    deleted: options.all("delete-config").flatMap((text) => text.split(",")),
  };
  await withCluster(options, context, async (ottla) => {
    const admin = ottla.admin();
    if (type === "users")
      return action === "alter" ? await setPassword(admin, name, changes, context) : await describeUsers(admin, name, context);
    const resource: ConfigResource =
      type === "topics" ? { topic: name ?? "" } : { broker: name === undefined ? "default" : parseWholeNumber("--entity-name", name, 0) };
    // For the output, such as "topic orders".
    const entity = `${type.slice(0, -1)} ${name ?? "default"}`;
    if (action === "alter") await alter(admin, resource, entity, changes, context);
    else await describe(admin, resource, entity, options.has("all"), context);
  });
}

interface Changes {
  readonly set: ReadonlyMap<string, string>;
  readonly deleted: readonly string[];
}

async function describeUsers(admin: Admin, name: string | undefined, { terminal, signal }: CommandContext): Promise<void> {
  const users = (await admin.listUsers({ signal })).filter((user) => name === undefined || user.name === name);
  for (const user of users)
    await terminal.write(
      `SCRAM credential configs for user-principal '${user.name}' are ${user.mechanisms.map((each) => `${each.name}=iterations=${each.iterations}`).join(", ")}\n`,
    );
}

async function setPassword(admin: Admin, name: string | undefined, changes: Changes, { terminal, signal }: CommandContext): Promise<void> {
  await admin.setPasswords([{ name: name ?? "", password: passwordIn(changes) }], { signal });
  await terminal.write(`Completed updating config for user ${name}.\n`);
}

async function alter(
  admin: Admin,
  resource: ConfigResource,
  entity: string,
  changes: Changes,
  { terminal, signal }: CommandContext,
): Promise<void> {
  const set = { ...Object.fromEntries(changes.deleted.map((each) => [each, null])), ...Object.fromEntries(changes.set) };
  if (Object.keys(set).length === 0) throw new UsageError("At least one of --add-config or --delete-config must be specified with --alter");
  await admin.alterConfigs([{ resource, set }], { signal });
  await terminal.write(`Completed updating config for ${entity}.\n`);
}

/** @param isAll whether defaults are shown, too */
async function describe(
  admin: Admin,
  resource: ConfigResource,
  entity: string,
  isAll: boolean,
  { terminal, signal }: CommandContext,
): Promise<void> {
  const [described] = await admin.describeConfigs([resource], { signal });
  const shown = (described?.configs ?? []).filter(({ source }) => isAll || source === "topic" || source === "broker");
  await terminal.write(`${isAll ? "All" : "Dynamic"} configs for ${entity} are:\n`);
  for (const each of shown) await terminal.write(`  ${each.name}=${each.value ?? "null"} sensitive=${each.sensitive} synonyms={}\n`);
}

/**
 * The entity given by --entity-type and --entity-name, or by a shorthand such as --topic NAME. No name means the defaults of all brokers,
 * or all users.
 */
function entityOf(options: ToolOptions): { readonly type: "topics" | "brokers" | "users"; readonly name: string | undefined } {
  const [shorthand] = (["topic", "broker", "user"] as const).filter((name) => options.has(name));
  if (shorthand !== undefined) return { type: `${shorthand}s`, name: options.get(shorthand) };
  if (options.has("broker-defaults")) return { type: "brokers", name: undefined };
  const type = options.required("entity-type");
  if (type !== "topics" && type !== "brokers" && type !== "users")
    throw new UsageError(
      `--entity-type ${type} is not supported; expected topics, brokers or users. For quotas use \`ottla quota\`, for groups \`ottla group config\`, and for broker-loggers use Apache Kafka's own kafka-configs.sh`,
    );
  if (type !== "brokers" && options.has("alter") && !options.has("entity-name"))
    throw new UsageError("--entity-name must be specified with --alter");
  if (options.has("alter") && !options.has("entity-name") && !options.has("entity-default"))
    throw new UsageError("--alter needs --entity-name for one broker, or --entity-default for all brokers");
  return { type, name: options.get("entity-name") };
}

/**
 * Parses a value of --add-config, such as `retention.ms=1000,cleanup.policy=[compact,delete]`. Commas within brackets belong to the value.
 */
function settingsIn(text: string): [name: string, value: string][] {
  return [...text.matchAll(/([^=,\s]+)=(\[[^\]]*\]|[^,]*)/g)].map(([, name = "", value = ""]) => [
    name,
    value.replace(/^\[(.*)\]$/s, "$1"),
  ]);
}

/** Extracts the password from the first SCRAM setting, such as `SCRAM-SHA-512=[iterations=8192,password=secret]`.
 * @throws UsageError if there is no password, or if the changes delete a setting or set one that is not for SCRAM */
function passwordIn({ set, deleted }: Changes): string {
  const scram = [...set].filter(([name]) => name.startsWith("SCRAM-"));
  const password = /(?:^|,)password=(.*)$/s.exec(scram[0]?.[1] ?? "")?.[1];
  if (password === undefined || deleted.length > 0 || scram.length < set.size)
    throw new UsageError(
      "For users, this command only sets passwords: --add-config 'SCRAM-SHA-512=[password=…]'. Use ottla user delete to remove a user, and `ottla quota` to set limits",
    );
  return password;
}
