import { OptionError } from "@ottla/client";
import { isSameTopicId } from "@ottla/client/internal";
import { OWN_TOPIC_PREFIX, streamStateOf } from "@ottla/protocol";
import { describeContent, type StoreDefinition } from "../state/store.ts";
import { LostTopicError } from "../errors.ts";
import { checkOffsets } from "./lost-offsets.ts";
import { checkMovedOffsets } from "./moved-offsets.ts";
import { checkReplacedSteps, continuesOtherMethod, formerStepTopicEntries, stepTopicEntries } from "./replaced-steps.ts";
import type { Note } from "./same-id.ts";
import { SavedOffsets } from "./saved-offsets.ts";
import { warnOfChangedSteps } from "./warnings.ts";
import { createProgramTopic, programTopic, readProgramTopic } from "../topics/program-topic.ts";
import { checkSettingsInForce } from "../topics/settings-in-force.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/**
 * The format version of stores. A release of @ottla/streams that changes the format raises this number, and still reads the older formats.
 */
const FORMAT = "1";
const FORMAT_KEY = "@format";
/** Present once the program has run on a release that adds `streams-state` to the metadata of its committed offsets. */
const MARKS_OFFSETS_KEY = "@marks-offsets";
/** A random id that tells a program from an earlier one with the same id, on a cluster where topic ids do not. */
const INCARNATION_KEY = "@incarnation";
/** Prefix of the keys for the ids that the input topics had when the program first read them. */
const INPUT_TOPIC_PREFIX = "@read/";

type Entry = readonly [key: string, value: string];

export interface CompatibilityOptions extends Pick<ProcessParts, "ottla" | "clock" | "logger" | "plan" | "layout" | "id"> {
  /** What earlier processes have run. */
  readonly notes: readonly Note[];
}

/**
 * Checks that a program is compatible with the state that earlier runs under the same id have left; otherwise new results would be mixed
 * with old ones. The topic `ID-program` describes that state: what each store contains, and the ids of topics. Stores and topics that are
 * new in this run are added to that topic.
 * @param newIncarnation the random id to record if the program needs one and has none yet
 * @returns the program's incarnation; null if it needs none
 * @throws OptionError that names the incompatibility; LostTopicError
 */
export async function checkCompatibility(options: CompatibilityOptions, newIncarnation: () => string): Promise<string | null> {
  const { ottla, clock, logger, plan, layout, id, notes } = options;
  const stores = plan.stages.flatMap((stage) => stage.stores);
  if (stores.length === 0) return null;
  const created = await createProgramTopic(ottla, id);
  if (layout.traits.mayRestrictTopicSettings) await checkSettingsInForce(ottla.admin(), clock, [created]);
  // A process records its state before it commits. So the offsets are fetched first, or its first commit could seem to lack that record.
  const committed = await ottla.admin().fetchGroupOffsets(id);
  let recorded = await readProgramTopic(ottla, id);
  /** @param current entries that replace the recorded ones, while `entries` keep their first value */
  const record = async (entries: readonly Entry[], current: readonly Entry[] = []): Promise<void> => {
    const changed = [...entries.filter(([key]) => !recorded.has(key)), ...current.filter(([key, value]) => recorded.get(key) !== value)];
    const added = changed.map(([key, value]) => ({ key, value }));
    if (added.length === 0) return;
    await using producer = ottla.producer();
    await producer.sendAll(programTopic<string>(id), added);
  };
  // Even if the start fails below, `ottla streams` has to find the topics.
  await record(Array.from(layout.ownTopicIds, ([name, topicId]) => [OWN_TOPIC_PREFIX + name, topicId]));

  if (!recorded.has(FORMAT_KEY)) {
    const isSaved = committed.length === 0 && layout.savesOffsets;
    const metadata = isSaved ? await new SavedOffsets(options).allMetadata(layout) : committed.map((each) => each.metadata);
    recorded = await readProgramTopic(ottla, id);
    // The offsets outlast the deletion of all topics, and are then the only sign that the program has had state.
    if (!recorded.has(FORMAT_KEY) && metadata.some((each) => streamStateOf(each) !== null)) throw new LostTopicError(created.name, id);
  }
  // This is recorded now, because the notes in which earlier processes listed their steps may be gone at the next start.
  const fromNotes = formerStepTopicEntries(recorded, notes);
  await record(fromNotes);
  recorded = new Map([...recorded, ...fromNotes]);
  checkStores(stores, recorded, id);
  for (const [name, topicId] of layout.ownTopicIds)
    if (!isSameTopicId(name, recorded.get(OWN_TOPIC_PREFIX + name) ?? topicId, topicId)) throw new LostTopicError(name, id);
  await checkReplacedSteps(options, recorded);
  // Earlier versions did not record the ids of input topics.
  const hasInputIds = [...recorded.keys()].some((key) => key.startsWith(INPUT_TOPIC_PREFIX));
  const isNew = (name: string): boolean =>
    hasInputIds && !isSameTopicId(name, recorded.get(INPUT_TOPIC_PREFIX + name), layout.externalTopicIds.get(name));
  // Throws if the program has state but its committed offsets are missing, unless all its input topics are new.
  await checkOffsets({ ottla, clock, layout, id, isNew });
  if (layout.state === "results" && recorded.has(MARKS_OFFSETS_KEY)) await checkMovedOffsets(options, committed);
  warnOfChangedSteps(recorded, plan, id, logger);

  const lacksTopicIds = [...layout.changelogs.values()].some(({ ends }) => ends !== undefined);
  const incarnation = lacksTopicIds ? (recorded.get(INCARNATION_KEY) ?? newIncarnation()) : null;
  await record(
    [
      ...stores.map((store) => [store.name, describeContent(store)] as const),
      [FORMAT_KEY, FORMAT],
      [MARKS_OFFSETS_KEY, "true"],
      ...Array.from(layout.externalTopicIds, ([name, topicId]) => [INPUT_TOPIC_PREFIX + name, topicId] as const),
      ...(incarnation === null ? [] : [[INCARNATION_KEY, incarnation] as const]),
    ],
    stepTopicEntries(plan, id),
  );
  return incarnation;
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
    return former === undefined || former === present || continuesOtherMethod(store, former)
      ? []
      : [`"${store.name}" was "${former}" and is now "${present}"`];
  });
  if (changed.length > 0)
    throw new OptionError(
      "program",
      `Cannot continue program "${id}", which has changed: ${changed.join("; ")}. Give each changed step a new name, as in count({ name: "…" }), and delete its changelog topic unless its windows have changed: it then starts empty, with the next records. Or give the program a new id to recompute everything`,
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
