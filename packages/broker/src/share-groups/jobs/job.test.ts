import { SeededRandom } from "@ottla/host";
import { RECLAIMING_MEMBER_PREFIX } from "@ottla/protocol";
import { expect, test } from "vitest";
import { initialState, type Job, type JobEvent, type JobState, transition } from "./job.ts";
import { Jobs } from "./jobs.ts";

const rules = { deliveryLimit: 3, hasDeadLetterTopic: true };
const lock = { member: "ann", id: 1, fetchId: 0, untilMs: 10 };
const pause = { endMs: 500, pausedUntilMs: 1_000, pauseMs: 500 };

const STATES = {
  available: { kind: "available", deliveries: 1 },
  locked: { kind: "locked", deliveries: 1, lock },
  "delivery time": { kind: "waiting", for: "delivery time", deliveries: 0, notBeforeMs: 500 },
  retry: { kind: "waiting", for: "retry", deliveries: 1, ...pause },
  key: { kind: "waiting", for: "key", deliveries: 1 },
  resumption: { kind: "waiting", for: "resumption", deliveries: 1 },
  "awaiting dead letter": { kind: "awaiting dead letter", deliveries: 1, reason: "rejected" },
  done: { kind: "done", how: "accepted" },
} satisfies Record<string, JobState>;

const EVENTS: { readonly [Kind in JobEvent["kind"]]: JobEvent & { kind: Kind } } = {
  acquired: { kind: "acquired", lock },
  reclaimed: { kind: "reclaimed", lock: { ...lock, member: "bob" }, deliveries: 2, mayDisplace: false, rules },
  renewed: { kind: "renewed", untilMs: 20 },
  accepted: { kind: "accepted" },
  rejected: { kind: "rejected", isDeadLettered: false, rules },
  released: { kind: "released", pause, rules },
  "released untouched": { kind: "released untouched", pause: null },
  "lock lost": { kind: "lock lost", rules },
  "dead letter ended": { kind: "dead letter ended", isWritten: true },
  removed: { kind: "removed" },
  "not found": { kind: "not found", how: "compacted" },
  corrupt: { kind: "corrupt", rules },
  due: { kind: "due" },
  "key blocked": { kind: "key blocked" },
  "key freed": { kind: "key freed" },
  "set aside": { kind: "set aside" },
  resumed: { kind: "resumed" },
};

function nameOf(state: JobState): keyof typeof STATES {
  return state.kind === "waiting" ? state.for : state.kind;
}

const UNLOCKED = { reclaimed: "locked", removed: "done" };

test.each<[keyof typeof STATES, Record<string, string>]>([
  ["available", { ...UNLOCKED, acquired: "locked", "key blocked": "key", "set aside": "resumption" }],
  ["delivery time", { ...UNLOCKED, due: "available" }],
  ["retry", { ...UNLOCKED, due: "available" }],
  ["key", { ...UNLOCKED, "key freed": "available" }],
  ["resumption", { ...UNLOCKED, resumed: "available", "key blocked": "key" }],
  [
    "locked",
    {
      renewed: "locked",
      accepted: "done",
      rejected: "awaiting dead letter",
      corrupt: "awaiting dead letter",
      released: "retry",
      "released untouched": "available",
      "lock lost": "available",
      "not found": "done",
    },
  ],
  ["awaiting dead letter", { "dead letter ended": "done" }],
  ["done", {}],
])("a job in the state %j is changed by these events and by no others: %j", (name, expected) => {
  const results = Object.values(EVENTS).flatMap((event) => {
    const after = transition(STATES[name], event);
    return after === null ? [] : [[event.kind, nameOf(after)]];
  });
  expect(Object.fromEntries(results)).toEqual(expected);
});

const WORKER = `${RECLAIMING_MEMBER_PREFIX}one`;

test.each<[string, JobEvent, Record<string, unknown>]>([
  ["ann", EVENTS.released, { kind: "awaiting dead letter", deliveries: 3, reason: "failed too often" }],
  ["ann", EVENTS["lock lost"], { kind: "awaiting dead letter", deliveries: 3, reason: "failed too often" }],
  ["ann", { kind: "lock lost", rules: { ...rules, hasDeadLetterTopic: false } }, { kind: "done", how: "dropped" }],
  ["ann", EVENTS["released untouched"], { kind: "available", deliveries: 2, crashes: 1 }],
  [WORKER, EVENTS["lock lost"], { kind: "available", deliveries: 3, crashes: 2 }],
  [WORKER, { kind: "released", pause: null, rules }, { kind: "available", deliveries: 3, crashes: 0 }],
  [
    WORKER,
    { ...EVENTS.rejected, isDeadLettered: true, rules: { ...rules, hasDeadLetterTopic: false } },
    { kind: "done", how: "dead-lettered" },
  ],
])("if member %s holds a job at the group's delivery limit after one crash, %j leads to %j", (member, event, expected) => {
  expect(transition({ kind: "locked", deliveries: 3, crashes: 1, lock: { ...lock, member } }, event)).toEqual(expected);
});

test.each([1, 2, 3, 4, 5])(
  "after any events, the indexes match the states, and each key has one job whose turn it is (seed %i)",
  (seed) => {
    const random = new SeededRandom(seed);
    const done: Job[] = [];
    const jobs = new Jobs((job) => void (job.state.kind === "done" && done.push(job)));
    // `Jobs` sends the events "due", "key blocked" and "key freed" itself.
    const events = Object.values(EVENTS).filter(({ kind }) => kind !== "due" && !kind.startsWith("key"));
    const offsets = (listed: Iterable<Job>): string =>
      Array.from(listed, ({ offset }) => offset)
        .sort((one, other) => one - other)
        .join();
    for (let step = 0; step < 600; step++) {
      const action = random.below(20);
      const chosen = [...jobs.byOffset.values()][random.below(8)];
      if (action < 2) jobs.add({ offset: step, key: random.below(4) || null, state: initialState(0, random.below(2) * 500) });
      else if (action === 2) jobs.endDueWaits(random.below(2) * 500, random.below(2) * 500);
      else if (action === 3) jobs.resumeSetAside();
      else if (action === 4) for (const job of done.splice(0)) jobs.freeKeyOf(job);
      else if (chosen !== undefined) jobs.apply(chosen, events[random.below(events.length)] ?? EVENTS.acquired);

      const inState = (...names: string[]): Job[] => [...jobs.byOffset.values()].filter(({ state }) => names.includes(nameOf(state)));
      expect([jobs.available, jobs.locked, jobs.dead, jobs.setAside, []].map(offsets).join(";")).toBe(
        ["available", "locked", "awaiting dead letter", "resumption", "done"].map((name) => offsets(inState(name))).join(";"),
      );
      expect([jobs.delayedCount, jobs.pausedCount]).toEqual([inState("delivery time", "retry").length, inState("retry").length]);
      const turns = inState("available", "locked", "resumption").flatMap(({ key }) => key ?? []);
      expect(new Set(turns).size).toBe(turns.length);
      // No job waits for its key in vain.
      const holders = new Set([...turns, ...[...inState("retry", "awaiting dead letter"), ...done].map(({ key }) => key)]);
      expect(inState("key").every(({ key }) => holders.has(key))).toBe(true);
    }
  },
);
