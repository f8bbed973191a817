import { type Admin, OptionError, ProtocolError } from "@ottla/client";
import { type Clock, delay } from "@ottla/host";
import type { OwnTopic } from "./own-topics.ts";

// On Kafka a topic may have other settings than the program has asked for: the cluster has rejected or replaced them, or somebody else has
// created the topic.

/** A broker learns of a new topic shortly after the controller has created it. */
const MAX_ATTEMPTS = 50;
const RETRY_MS = 200;

const names = ["cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "message.timestamp.type"] as const;
export type SettingsInForce = Partial<Record<(typeof names)[number], string>>;

/**
 * Reads the settings of a program's own topics, and checks that the cluster keeps the records that the program needs.
 * @returns the settings by topic; a topic has none without the permission to read them
 * @throws OptionError that names the setting; ProtocolError
 */
export async function checkSettingsInForce(
  admin: Admin,
  clock: Clock,
  topics: readonly OwnTopic[],
): Promise<ReadonlyMap<string, SettingsInForce>> {
  const inForce = new Map(await Promise.all(topics.map(async ({ name }) => [name, await settingsOf(admin, clock, name)] as const)));
  for (const { name, configs } of topics) {
    const settings = inForce.get(name) ?? {};
    const problem = configs["cleanup.policy"] === "compact" ? problemOfCompacted(settings) : problemOfRepartition(settings);
    if (problem === null) continue;
    const { setting, effect, needed } = problem;
    throw new OptionError(
      "id",
      `Cannot use the topic "${name}" of this program: its ${setting} is ${settings[setting]}, so ${effect}. Set ${setting}=${needed} for the topic`,
    );
  }
  return inForce;
}

interface Problem {
  readonly setting: keyof SettingsInForce;
  readonly effect: string;
  readonly needed: string;
}

function problemOfCompacted(settings: SettingsInForce): Problem | null {
  const deletes = settings["cleanup.policy"]?.includes("delete") === true && limitOf(settings) !== undefined;
  return deletes ? { setting: "cleanup.policy", effect: "the cluster would delete the program's state", needed: "compact" } : null;
}

function problemOfRepartition(settings: SettingsInForce): Problem | null {
  const effect = "the cluster could delete records that the program has not processed yet";
  if (settings["cleanup.policy"]?.includes("compact") === true) return { setting: "cleanup.policy", effect, needed: "delete" };
  const limit = limitOf(settings);
  if (limit !== undefined) return { setting: limit, effect, needed: "-1" };
  if (settings["message.timestamp.type"] !== "LogAppendTime") return null;
  return { setting: "message.timestamp.type", effect: "records would lose their times", needed: "CreateTime" };
}

/** The retention setting that deletes records, if any. Some services show "unlimited" as the largest 64-bit number. */
function limitOf(settings: SettingsInForce): "retention.ms" | "retention.bytes" | undefined {
  const isLimit = (value: number): boolean => value >= 0 && value < Number.MAX_SAFE_INTEGER;
  return (["retention.ms", "retention.bytes"] as const).find((name) => isLimit(Number(settings[name])));
}

async function settingsOf(admin: Admin, clock: Clock, topic: string): Promise<SettingsInForce> {
  for (let attempt = 1; ; attempt++)
    try {
      const [described] = await admin.describeConfigs([{ topic }], { names });
      return Object.fromEntries(described?.configs.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])) ?? []);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      if (error.error === "TOPIC_AUTHORIZATION_FAILED") return {};
      if (error.error !== "UNKNOWN_TOPIC_OR_PARTITION" || attempt === MAX_ATTEMPTS) throw error;
      await delay(clock, RETRY_MS);
    }
}
