import { OptionError } from "@ottla/client";
import { isSameTopicId } from "@ottla/client/internal";
import { describeContent, type StoreDefinition } from "../state/store.ts";
import { LostTopicError } from "../errors.ts";
import { checkOffsets } from "./lost-offsets.ts";
import { warnOfChangedSteps } from "./warnings.ts";
import { createProgramTopic, programTopic } from "../topics/program-topic.ts";
import { checkSettingsInForce } from "../topics/settings-in-force.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/**
 * The format version of stores. A release of @ottla/streams that changes the format raises this number, and still reads the older formats.
 */
const FORMAT = "1";
const FORMAT_KEY = "@format";
/** Prefix of the keys for the topic ids of internal topics and changelogs. */
const OWN_TOPIC_PREFIX = "@topic/";
/** Prefix of the keys for the ids that the input topics had when the program first read them. */
const INPUT_TOPIC_PREFIX = "@read/";

export type CompatibilityOptions = Pick<ProcessParts, "ottla" | "clock" | "logger" | "plan" | "layout" | "id">;

/**
 * Checks that a program is compatible with the state that earlier runs under the same id have left; otherwise new results would be mixed
 * with old ones. The topic `ID-program` describes that state: what each store contains, and the ids of topics. Stores and topics that are
 * new in this run are added to that topic.
 * @throws OptionError that names the incompatibility; LostTopicError
 */
export async function checkCompatibility({ ottla, clock, logger, plan, layout, id }: CompatibilityOptions): Promise<void> {
  const stores = plan.stages.flatMap((stage) => stage.stores);
  if (stores.length === 0) return;
  const topic = programTopic<string>(id);
  const created = await createProgramTopic(ottla, id);
  if (layout.traits.mayRestrictTopicSettings) await checkSettingsInForce(ottla.admin(), clock, [created]);
  const recorded = new Map<string, string>();
  await using consumer = ottla.consumer({ assign: [topic], offsetReset: "earliest", until: "end", expectsOpenTransactions: true });
  for await (const { key, value } of consumer) if (key !== null && value !== null) recorded.set(key, value);

  checkStores(stores, recorded, id);
  for (const [name, topicId] of layout.ownTopicIds)
    if (!isSameTopicId(name, recorded.get(OWN_TOPIC_PREFIX + name) ?? topicId, topicId)) throw new LostTopicError(name, id);
  // Earlier versions did not record the ids of input topics.
  const hasInputIds = [...recorded.keys()].some((key) => key.startsWith(INPUT_TOPIC_PREFIX));
  const isNew = (name: string): boolean =>
    hasInputIds && !isSameTopicId(name, recorded.get(INPUT_TOPIC_PREFIX + name), layout.externalTopicIds.get(name));
  // Throws if the program has state but its committed offsets are missing, unless all its input topics are new.
  await checkOffsets({ ottla, clock, layout, id, isNew });
  warnOfChangedSteps(recorded, plan, id, logger);

  const current = new Map([
    ...stores.map((store) => [store.name, describeContent(store)] as const),
    [FORMAT_KEY, FORMAT],
    ...Array.from(layout.ownTopicIds, ([name, topicId]) => [OWN_TOPIC_PREFIX + name, topicId] as const),
    ...Array.from(layout.externalTopicIds, ([name, topicId]) => [INPUT_TOPIC_PREFIX + name, topicId] as const),
  ]);
  const added = [...current].flatMap(([key, value]) => (recorded.has(key) ? [] : [{ key, value }]));
  if (added.length === 0) return;
  await using producer = ottla.producer();
  await producer.sendAll(topic, added);
}

/** Checks that stores have the format and the content that they had in earlier runs.
 * @throws OptionError */
function checkStores(stores: readonly StoreDefinition[], recorded: ReadonlyMap<string, string>, id: string): void {
  const format = recorded.get(FORMAT_KEY) ?? FORMAT;
  if (format !== FORMAT)
    throw new OptionError(
      "id",
      `Cannot continue program "${id}": a newer version of @ottla/streams wrote its state (format ${format}); run that version`,
    );
  const changed = stores.flatMap((store) => {
    const [former, present] = [recorded.get(store.name), describeContent(store)];
    return former === undefined || former === present ? [] : [`"${store.name}" was "${former}" and is now "${present}"`];
  });
  if (changed.length > 0)
    throw new OptionError(
      "program",
      `Cannot continue program "${id}", which has changed: ${changed.join("; ")}. Give each changed step a new name, as in count({ name: "…" }): it then starts empty, with the next records. Or give the program a new id to recompute everything`,
    );
  for (const { name, follows = [] } of stores) {
    // A new store cannot be added if an upstream store whose whole history it needs already has state.
    const followed = recorded.has(name) ? undefined : follows.find((store) => recorded.has(store));
    if (followed !== undefined)
      throw new OptionError(
        "program",
        `Cannot add "${name}" to program "${id}", which has run without it: it needs all changes of "${followed}" from the beginning. Give the program a new id to recompute everything`,
      );
  }
}
