import { json } from "@ottla/client";
import { describe, expect, test } from "vitest";
import { calendar, type Duration, hopping, type ProgramPart, sessions, sliding, stream, testProgram, tumbling } from "../index.ts";
import { planOf } from "../program/plan.ts";
import { MemoryState } from "../state/memory-state.ts";
import { Outbox } from "../task/outbox.ts";
import { testTask } from "../testing/task.test.kit.ts";

const DAY_MS = 86_400_000;
const MIDNIGHT = 10 * DAY_MS;

type Grace = { readonly grace?: Duration };
type Clicks = ReturnType<typeof clicksOf>;
const clicksOf = () => stream("clicks", json<number>());
const onClose = { emit: "on-close" } as const;

const timedSteps: Record<string, (clicks: Clicks, grace: Grace) => ProgramPart> = {
  "a tumbling window": (clicks, grace) =>
    clicks
      .group()
      .window(tumbling("10s", { ...grace, ...onClose }))
      .count(),
  "a window without retention": (clicks, grace) =>
    clicks
      .group()
      .window(tumbling("10s", { ...grace, retention: 0 }))
      .count(),
  "a hopping window": (clicks, grace) =>
    clicks
      .group()
      .window(hopping("10s", { every: "5s", ...grace, ...onClose }))
      .count(),
  "a sliding window": (clicks, grace) =>
    clicks
      .group()
      .window(sliding("10s", { ...grace, ...onClose }))
      .count(),
  "a calendar window": (clicks, grace) =>
    clicks
      .group()
      .window(calendar("day", { ...grace, ...onClose }))
      .count(),
  "a session": (clicks, grace) => clicks.group().window(sessions("10s", grace)).count(),
  "a session with on-close": (clicks, grace) =>
    clicks
      .group()
      .window(sessions("10s", { ...grace, ...onClose }))
      .count(),
  "an outer join": (clicks, grace) => clicks.leftJoin(stream("views", json()), (one) => one, { within: "1s", ...grace }),
};

/** Runs one version of an application on the state of the previous ones, with a record of the key for each timestamp.
 * @param isLastRelease leaves out the entry that versions with a default grace of 0 did not store */
async function runVersion(
  program: ProgramPart,
  state: MemoryState,
  records: readonly (readonly [string, number])[],
  isLastRelease = false,
) {
  program.to("out");
  const { stages, topicNames } = planOf(program);
  const outbox = new Outbox();
  const dropped: string[] = [];
  const task = testTask({ stage: stages[0]!, topicNames, outbox, onDropped: (why) => void dropped.push(why) }, state);
  for (const [offset, [key, timestamp]] of records.entries()) {
    const place = { topic: "clicks", partition: 0, offset, leaderEpoch: 0 };
    task.process("clicks", { ...place, key: Buffer.from(key), value: Buffer.from("1"), timestamp, headers: [] });
    await task.runDueWork();
    const changes = task.changes().map(({ store, writes }) => ({
      store,
      partition: 0,
      writes: writes.filter(({ key }) => !isLastRelease || Buffer.from(key).toString() !== "late-before"),
      position: { changelog: "", offset: 0, writtenMs: 0 },
    }));
    await state.write(changes);
    task.onCommitted();
  }
  return { dropped, resultsOfAnn: outbox.take().filter(({ key }) => String(key).includes("ann")).length };
}

describe.each(Object.entries(timedSteps))("%s", (_, build) => {
  test("without grace takes a record that a producer has retried for two minutes, and reports a much later one", async () => {
    const records = [
      ["bob", MIDNIGHT + 119_999],
      ["ann", MIDNIGHT - 1],
    ] as const;
    const state = new MemoryState();
    expect((await runVersion(build(clicksOf(), {}), state, records)).dropped).toEqual([]);
    const later = [["bob", MIDNIGHT + 180_000], records[1]] as const;
    expect((await runVersion(build(clicksOf(), {}), state, later)).dropped).toEqual(["late"]);
  });

  const closing = [
    ["ann", MIDNIGHT - 1],
    ["bob", MIDNIGHT + 30_000],
  ] as const;
  const afterwards = [closing[0], ["bob", MIDNIGHT + 2 * DAY_MS]] as const;

  test.each([
    ["an upgrade brings the default grace", {}, true],
    ["its grace is raised", { grace: "1h" }, false],
  ] as const)("that has closed stays closed when %s", async (_change, grace, isLastRelease) => {
    const state = new MemoryState();
    expect((await runVersion(build(clicksOf(), { grace: 0 }), state, closing, isLastRelease)).resultsOfAnn).toBeGreaterThan(0);
    expect(await runVersion(build(clicksOf(), grace), state, afterwards)).toEqual({ dropped: ["late"], resultsOfAnn: 0 });
  });

  test("with a grace of its own stays open across an upgrade", async () => {
    const state = new MemoryState();
    await runVersion(build(clicksOf(), { grace: "1m" }), state, closing, true);
    expect((await runVersion(build(clicksOf(), { grace: "1m" }), state, afterwards)).dropped).toEqual([]);
  });
});

test.each([
  ["hopping", hopping("10s", { every: "5s", grace: 0 })],
  ["sliding", sliding("10s", { grace: 0 })],
])("a record that is too late for only some of its %s windows is reported", async (_, windows) => {
  const clicks = clicksOf();
  const program = testProgram(clicks.group().window(windows).count());
  for (const timestamp of [21_000, 19_000]) await program.send(clicks, 1, { key: "ann", timestamp });
  expect(program.dropped).toEqual({ "partly late": 1 });
});

test.each([
  ["in order", [1_000, 6_000, 11_001]],
  ["out of order", [11_001, 6_000, 1_000]],
])("records %s that are exactly one gap apart are in one session, as in Kafka Streams", async (_, timestamps) => {
  const clicks = clicksOf();
  const visits = clicks.group().window(sessions("5s", { grace: timestamps[0] === 1_000 ? 0 : "1m", ...onClose }));
  const program = testProgram(visits.count().to("visits"));
  for (const timestamp of timestamps) await program.send(clicks, 1, { key: "ann", timestamp });
  await program.advance("1h");
  expect(program.received("visits").map(({ value }) => value)).toEqual([2, 1]);
});
