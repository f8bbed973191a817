// Which topic settings are copied.
import { DELAYED_JOBS_UNTIL, isMirrorSetting, mirrorSettings, ProtocolError } from "@ottla/protocol";
import { MirrorError } from "../errors.ts";
import type { Side, Topic } from "../side.ts";

/** The settings that must be copied. If the target had another value for one of them, it could delete records that the source keeps. */
const VITAL = ["cleanup.policy", "retention.ms", "retention.bytes", DELAYED_JOBS_UNTIL];
/** The settings of tiered storage. They are copied only if they are set on the topic itself, and not if they are defaults of the source. */
const TIERING = /^(?:remote|local)\./;

const LEFT_OUT: readonly (readonly [names: RegExp, why: string])[] = [
  [/^min\.insync\.replicas$/, "it depends on the target's replication factor"],
  [/^(?:flush\.|unclean\.leader\.election)/, "the target keeps its own durability"],
  [/\.throttled\.replicas$/, "it names brokers of the source"],
  [/^retention\.paused\.until\.ms$/, "it belongs to a restore of the source"],
];

export interface Setting {
  readonly name: string;
  readonly value: string;
  /** Why the setting is not copied; null if it is to be copied. */
  readonly whyLeftOut: string | null;
}

/**
 * The settings of the source's topic that the target's topic lacks. The result includes those that are set on the topic but never copied,
 * so that the user can be told.
 */
export function differingSettings(source: Topic, target: Topic): Setting[] {
  const differing = [...source.settings].flatMap(([name, value]) => {
    const whyLeftOut = whyNeverCopied(name);
    const isCopiedDefault = whyLeftOut === null && target.settings.has(name) && !TIERING.test(name);
    if (isMirrorSetting(name) || !(isCopiedDefault || source.explicit.includes(name))) return [];
    const mustBeExplicit = whyLeftOut === null && source.explicit.includes(name);
    const isThere = isSameValue(value, target.settings.get(name)) && (!mustBeExplicit || target.explicit.includes(name));
    return isThere ? [] : { name, value, whyLeftOut };
  });
  return [...differing, ...defaultRetentionChange(source, target)];
}

/**
 * The source's defaults that differ from the target's values and are never copied, as `name=value`. They are separate from
 * `differingSettings`, so that the status can list them once instead of for every topic.
 */
export function leftOutDefaults(source: Topic, target: Topic): string[] {
  return [...source.settings].flatMap(([name, value]) => {
    const isLeftOut = whyNeverCopied(name) !== null || TIERING.test(name);
    const differs = target.settings.has(name) && !isSameValue(value, target.settings.get(name));
    return isLeftOut && differs && !source.explicit.includes(name) ? `${name}=${value}` : [];
  });
}

/**
 * The default retention keeps the jobs that share groups have not finished, and a retention.ms that is set deletes them. If the target's
 * topic gets the source's default as a set value, it needs a second setting to keep those jobs.
 */
function defaultRetentionChange(source: Topic, target: Topic): Setting[] {
  const name = mirrorSettings.defaultRetentionMs;
  const retentionMs = source.settings.get("retention.ms");
  const current = target.settings.get(name);
  if (retentionMs === undefined || current === undefined) return [];
  const isDefault = source.inheritsDefaultRetention || retentionMs === source.settings.get(name);
  const inheritsSame = target.inheritsDefaultRetention && retentionMs === target.settings.get("retention.ms");
  const value = isDefault && (!inheritsSame || source.explicit.includes("retention.ms")) ? retentionMs : "-1";
  return value === current ? [] : [{ name, value, whyLeftOut: null }];
}

function whyNeverCopied(name: string): string | null {
  return LEFT_OUT.find(([names]) => names.test(name))?.[1] ?? null;
}

/** Ottla reports any number beyond 2^53 as Number.MAX_SAFE_INTEGER, so all such numbers count as equal. */
export function isSameValue(one: string, other: string | undefined): boolean {
  const numberOf = (text: string | undefined): number => Math.min(Number(text), Number.MAX_SAFE_INTEGER);
  return one === other || numberOf(one) === numberOf(other);
}

/** @returns the settings that were not copied, with the reason
 * @throws MirrorError if the target rejects a vital one */
export async function copySettings(side: Side, topic: string, settings: readonly Setting[]): Promise<Setting[]> {
  const leftOut = settings.filter(({ whyLeftOut }) => whyLeftOut !== null);
  const wanted = settings.filter(({ whyLeftOut }) => whyLeftOut === null);
  if (wanted.length === 0 || (await whyRejected(side, topic, wanted)) === null) return leftOut;
  for (const setting of wanted) {
    const whyLeftOut = await whyRejected(side, topic, [setting]);
    if (whyLeftOut !== null && isVital(setting))
      throw new MirrorError("SETTING_REJECTED", `the target rejects ${setting.name}=${setting.value}: ${whyLeftOut}`);
    if (whyLeftOut !== null) leftOut.push({ ...setting, whyLeftOut });
  }
  return leftOut;
}

export function isVital({ name }: Setting): boolean {
  return VITAL.includes(name);
}

async function whyRejected(side: Side, topic: string, settings: readonly Setting[]): Promise<string | null> {
  try {
    await side.setTopic(topic, Object.fromEntries(settings.map(({ name, value }) => [name, value])));
    return null;
  } catch (error) {
    if (error instanceof ProtocolError && (error.error === "INVALID_CONFIG" || error.error === "POLICY_VIOLATION")) return error.message;
    throw error;
  }
}

export function leftOutText(topic: string, { name, value, whyLeftOut }: Setting): string {
  return `Topic "${topic}": ${name}=${value} is not copied: ${whyLeftOut ?? "the target has rejected it, or the mirror has yet to set it"}`;
}
