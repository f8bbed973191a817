import { SeededRandom } from "@ottla/host";
import { partitionOfKey } from "@ottla/protocol";
import {
  type Case,
  COMPUTED_TABLES,
  type DrawnStep,
  FIRST_MS,
  hasOneOrder,
  HOUR_MS,
  type InputRecord,
  KEYS,
  MAIN_TOPIC,
  mayRepeat,
  type Operation,
  VALUE_BITS,
  type WindowStep,
} from "./case.ts";
import { hasSessionsDecidedByOrder } from "./reference.ts";

/** Longer than the results of any chain of steps can be held. */
const JUMP_MS = 400 * HOUR_MS;
const MAX_STEPS = 4;

/** Draws a program, its input, and how it is run. */
export function drawCase(seed: number): Case {
  const drawn = drawCaseWithPlainTables(seed);
  const random = new SeededRandom(seed + 2 ** 30);
  return random.below(4) === 0 ? drawn : { ...drawn, computed: pick(random, COMPUTED_TABLES) };
}

/** The case that {@link drawCase} extends with computed tables. */
export function drawCaseWithPlainTables(seed: number): Case {
  const basic = drawBasicCase(seed);
  const random = new SeededRandom(seed + 2 ** 31);
  // With stragglers, the sum is taken from the final entries of a window that emits updates, so it must stay the last step.
  const last = basic.steps.at(-1);
  const keepsLast = basic.hasStragglers && last?.kind === "window" && !last.onClose;
  const steps = [...basic.steps];
  for (let left = random.below(3); left > 0; left--) {
    const at = random.below(steps.length + (keepsLast ? 0 : 1));
    const kinds = ["branch", "global lookup", "lookup by time", "lookup"] as const;
    const kind = steps.slice(0, at).every(keepsRecordsDistinct) && random.below(2) === 0 ? "foreign-key join" : pick(random, kinds);
    steps.splice(at, 0, { kind, keys: random.below(3) === 0 ? drawKeyCount(random) : null });
  }
  const drawn = { ...basic, steps: steps.map((step, at) => withOneResult(step, steps.slice(0, at))), idles: random.below(10) === 0 };
  if (random.below(4) > 0) return withOneSessionResult(drawn);
  const atLeastOnce: Case = { ...drawn, guarantee: "at-least-once" };
  return withOneSessionResult(mayRepeat(atLeastOnce) ? withRepeatsIgnored(atLeastOnce) : atLeastOnce);
}

/** Lengthens the grace period of sessions until the order of records with the same source time does not decide which are late. */
function withOneSessionResult(drawn: Case): Case {
  if (drawn.hasStragglers || !hasSessionsDecidedByOrder(drawn)) return drawn;
  const steps = drawn.steps.map((step) =>
    step.kind === "window" && step.shape === "session" ? { ...step, graceMs: step.graceMs + HOUR_MS } : step,
  );
  return withOneSessionResult({ ...drawn, steps });
}

/** Makes the results independent of which records are repeated; see `totalOf`. */
function withRepeatsIgnored(drawn: Case): Case {
  const steps = drawn.steps.map((step): DrawnStep => (step.kind === "alarms" ? { ...step, behavior: "batching" } : step));
  if (!drawn.hasStragglers) return { ...drawn, steps };
  return {
    ...drawn,
    steps,
    input: drawn.input.map((record, at) => ({ ...record, value: record.value > 0 && at < VALUE_BITS ? 2 ** at : 0 })),
  };
}

/** A foreign-key join merges the updates of a row while its answer is under way, so each record must become a row of its own. */
function keepsRecordsDistinct(step: DrawnStep): boolean {
  // Windows that overlap can have equal sums.
  if (step.kind === "window") return step.onClose && step.shape !== "sliding" && step.sizeMs === step.everyMs;
  return !["count", "regroup", "join", "alarms"].includes(step.kind);
}

function withOneResult(step: DrawnStep, before: readonly DrawnStep[]): DrawnStep {
  return step.kind === "alarms" && !hasOneOrder(before) ? { ...step, behavior: "batching" } : step;
}

/** The case that {@link drawCaseWithPlainTables} extends. It does not change, so that a seed that has once found a fault can be kept. */
export function drawBasicCase(seed: number): Case {
  const random = new SeededRandom(seed);
  const hasStragglers = random.below(8) === 0;
  const partitions = hasStragglers ? 2 + random.below(2) : pick(random, [1, 2, 3, 3]);
  const steps = drawSteps(random, hasStragglers);
  const topics = [MAIN_TOPIC, ...steps.flatMap((step) => ("topic" in step ? [step.topic] : []))];
  const input = drawInput(random, topics, partitions, hasStragglers);
  const processes = 1 + random.below(3);
  const restarts = Array.from({ length: random.below(4) }, () => ({
    process: random.below(processes),
    afterMs: random.below(2_500),
    how: pick(random, ["close", "close", "kill", "kill", "kill", "lose disk"] as const),
    downMs: random.below(1_500),
  }));
  const backlog = hasStragglers ? 0 : pick(random, [0, 0, input.length, random.below(input.length)]);
  return { seed, steps, partitions, input, hasStragglers, backlog, processes, restarts, guarantee: "exactly-once", idles: false };
}

/** @param keepsSum whether every value must end up in exactly one result or late record */
function drawSteps(random: SeededRandom, keepsSum: boolean): DrawnStep[] {
  const steps: DrawnStep[] = [];
  for (let left = 1 + random.below(MAX_STEPS); left > 0; left--) {
    const operation = drawOperation(random, steps, { keepsSum, isLast: left === 1 });
    steps.push({ ...operation, keys: random.below(2) === 0 ? drawKeyCount(random) : null });
  }
  return steps;
}

function drawOperation(random: SeededRandom, before: readonly DrawnStep[], place: { keepsSum: boolean; isLast: boolean }): Operation {
  const { keepsSum, isLast } = place;
  const topic = `other-${before.length}`;
  const timed = keepsSum ? (["window", "window", "alarms"] as const) : (["window", "window", "alarms", "join"] as const);
  const untimed = keepsSum
    ? (["mapAsync", "merge", "remember"] as const)
    : (["filter", "filter", "map", "flatMap", "mapAsync", "merge", "merge", "lookup", "count", "regroup", "remember"] as const);
  const kind = random.below(isLast ? 8 : 2) === 0 ? pick(random, untimed) : pick(random, timed);
  switch (kind) {
    case "window":
      return drawWindows(random, place);
    case "merge":
      return { kind, topic };
    case "join":
      return {
        kind,
        topic,
        method: pick(random, ["join", "leftJoin", "outerJoin"] as const),
        otherKeys: random.below(2) === 0 ? drawKeyCount(random) : null,
        withinMs: drawHours(random, 4),
        graceMs: drawGrace(random),
      };
    case "alarms": {
      const isOrdered = hasOneOrder(before) && !keepsSum && random.below(3) > 0;
      return { kind, behavior: isOrdered ? "ordered" : "batching", delayMs: drawHours(random, 8) };
    }
    default:
      return { kind };
  }
}

function drawWindows(random: SeededRandom, { keepsSum, isLast }: { keepsSum: boolean; isLast: boolean }): WindowStep {
  const shape = pick(random, ["hopping", "hopping", "session", keepsSum ? "session" : "sliding", "calendar"] as const);
  const everyMs = shape === "calendar" ? 24 * HOUR_MS : drawHours(random, 8);
  const sizeMs = shape === "hopping" && !keepsSum && random.below(2) === 0 ? everyMs + drawHours(random, 8) : everyMs;
  // The updates of sliding windows and sessions depend on the order of records, so no step may follow them.
  const mayUpdate = isLast || (!keepsSum && (shape === "hopping" || shape === "calendar"));
  return { kind: "window", shape, sizeMs, everyMs, graceMs: drawGrace(random), onClose: !mayUpdate || random.below(3) > 0 };
}

/** Draws records with rising times, between which keys fall silent and return. A late record directly follows one of its partition that is
 * in time, so that the partition's time is never behind that of the others, unless the case has stragglers. */
function drawInput(random: SeededRandom, topics: readonly string[], partitions: number, hasStragglers: boolean): InputRecord[] {
  const input: InputRecord[] = [];
  const write = (topic: string, key: string, timestamp: number, value = random.below(1_000_000)): void =>
    void input.push({ topic, key, timestamp, value, partition: partitionOfKey(Buffer.from(key), partitions) });
  const keys = KEYS.slice(0, 1 + drawKeyCount(random));
  const hasLateRecords = random.below(3) > 0;
  let [nowMs, activeKeys, activeTopics] = [FIRST_MS, keys, topics];
  for (let left = 15 + random.below(35); left > 0; left--) {
    if (random.below(8) === 0) [activeKeys, activeTopics] = [someOf(random, keys), someOf(random, topics)];
    // Times at and around whole hours meet the bounds of windows.
    nowMs = Math.max(
      nowMs + 1,
      nowMs - (nowMs % HOUR_MS) + pick(random, [0, 1, 1, 1, 2, 9]) * HOUR_MS + pick(random, [0, 0, 1, -1, 60_000]),
    );
    const [topic, key] = [pick(random, activeTopics), pick(random, activeKeys)];
    write(topic, key, hasStragglers && key === keys[0] ? nowMs - 30 * HOUR_MS : nowMs);
    while (hasLateRecords && random.below(5) === 0) write(topic, key, nowMs - drawHours(random, 12));
  }
  // Records without weight push all results out, one step at a time.
  if (hasStragglers)
    for (let jump = 1; jump <= MAX_STEPS + 1; jump++)
      for (const topic of topics) for (const key of KEYS) write(topic, key, nowMs + jump * JUMP_MS, 0);
  else if (hasLateRecords || random.below(2) === 0) write(pick(random, topics), pick(random, keys), nowMs + JUMP_MS);
  return input;
}

const drawKeyCount = (random: SeededRandom): number => 1 + random.below(KEYS.length - 1);
const drawHours = (random: SeededRandom, max: number): number => (1 + random.below(max)) * HOUR_MS;
const drawGrace = (random: SeededRandom): number => (random.below(2) === 0 ? 0 : drawHours(random, 6));

export function pick<T>(random: SeededRandom, choices: readonly T[]): T {
  return choices[random.below(choices.length)] as T;
}

/** At least one of the choices. */
function someOf<T>(random: SeededRandom, choices: readonly T[]): T[] {
  const certain = pick(random, choices);
  return choices.filter((choice) => choice === certain || random.below(2) === 0);
}
