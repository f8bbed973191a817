import { expect, test } from "vitest";
import { groups } from "./job.ts";
import type { JobEvent } from "./journal.ts";
import { judge, placeOf, type Verdict, type Witness } from "./verdict.ts";

const { any, keyed } = groups;
const lenient = { nodeKills: [], allowsRepeats: true };
const sent = [
  { job: 1, key: "k", partition: 0, offset: 0 },
  { job: 42, key: "k", partition: 0, offset: 1 },
];

/** What a process wrote, such as "any-order 0 begun 5": the group, the offset, what happened and when. */
function witness(killedMs: number, ...lines: string[]): Witness {
  const events = lines.map((line): JobEvent => {
    const [group = "", offset, kind, atMs] = line.split(" ");
    return { kind: kind as JobEvent["kind"], group, partition: 0, offset: Number(offset), attempt: 1, node: 1, atMs: Number(atMs) };
  });
  return { events, killedMs };
}

/** Judges what became of the first job in one group; everything else went well. */
function judged(...witnesses: Witness[]): Verdict {
  const well = witness(
    Infinity,
    `${any} 1 begun 1`,
    `${any} 1 done 2`,
    `${keyed} 0 begun 1`,
    `${keyed} 0 done 2`,
    `${keyed} 1 begun 3`,
    `${keyed} 1 done 4`,
  );
  return judge({
    sent,
    witnesses: [well, ...witnesses],
    deadLetters: new Set(),
    ...lenient,
    hasNewLeader: (_, fromMs, untilMs) => fromMs < 100 && untilMs > 100,
  });
}

test("a job that was never done is lost, unless it is a dead letter", () => {
  expect(judged(witness(9, `${any} 0 begun 1`)).faults).toMatchObject([{ kind: "lost" }]);
  const deadLetters = new Set(sent.flatMap((job) => [any, keyed].map((group) => placeOf({ group, ...job }))));
  expect(judge({ sent, witnesses: [], deadLetters, hasNewLeader: () => false, ...lenient })).toMatchObject({
    done: 0,
    deadLetters: 4,
    faults: [],
  });
});

test("a job may be done again only if its worker was killed or its partition got another leader", () => {
  const again = witness(Infinity, `${any} 0 begun 50`, `${any} 0 done 51`);
  expect(judged(witness(9, `${any} 0 begun 1`), again)).toMatchObject({ done: 4, again: { workerKilled: 1, leaderMoved: 0 }, faults: [] });
  expect(judged(witness(Infinity, `${any} 0 begun 1`), again).faults).toMatchObject([{ kind: "repeated" }]);
  const later = witness(Infinity, `${any} 0 begun 150`, `${any} 0 done 151`);
  expect(judged(witness(Infinity, `${any} 0 begun 1`), later)).toMatchObject({ again: { workerKilled: 0, leaderMoved: 1 }, faults: [] });
  const told = witness(9, `${any} 0 begun 1`, `${any} 0 done 2`, `${any} 0 known 3`);
  expect(judged(told, later).faults).toMatchObject([{ kind: "repeated" }]);
});

test("a job that begins before the end of the one before it has overtaken that, if their key is the same", () => {
  const either = witness(Infinity, `${any} 0 begun 1`, `${any} 0 done 5`, `${any} 1 begun 1`, `${any} 1 done 5`);
  const keys = witness(Infinity, `${keyed} 0 begun 1`, `${keyed} 0 done 5`, `${keyed} 1 begun 4`, `${keyed} 1 done 6`);
  const verdict = judge({ sent, witnesses: [either, keys], deadLetters: new Set(), hasNewLeader: () => false, ...lenient });
  expect(verdict.faults).toMatchObject([{ kind: "overtaken" }]);
});

test("in a run that allows no repeats, a job that runs again after its leader was killed is a fault with that cause", () => {
  const witnesses = [witness(Infinity, `${any} 0 begun 1`, `${any} 0 begun 150`, `${any} 0 done 151`)];
  const history = { sent, witnesses, deadLetters: new Set<string>(), hasNewLeader: () => true, allowsRepeats: false };
  const { again, faults } = judge({ ...history, nodeKills: [{ nodeId: 1, atMs: 100 }] });
  expect(again).toMatchObject({ leaderKilled: 1, leaderMoved: 0 });
  expect(faults.filter(({ kind }) => kind === "repeated")).toHaveLength(1);
});
