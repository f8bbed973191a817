import { expect, test } from "vitest";
import { cluster as startCluster } from "./three-nodes.test.kit.ts";

const DELAY_MS = 20_000;

test("at the broker's limit delayed jobs stay in the log, other groups continue, and every job runs once", async () => {
  await using cluster = await startCluster({ "group.share.max.unfinished.records": 400 });
  const { clock, ottla } = cluster;
  const admin = ottla.admin();
  await clock.run(admin.createTopics(["later", "now"].map((name) => ({ name, assignments: [[1, 2, 3]] }))));
  const done = { later: new Array<number>(), now: new Array<number>() };
  const stop = new AbortController();
  const work = (topic: keyof typeof done): Promise<void> =>
    ottla
      .consumer({ shareGroup: topic, topics: [topic] })
      .run({ signal: stop.signal, concurrency: 50, eachRecord: ({ offset }) => void done[topic].push(offset) });
  const send = (topic: string, length: number, fields = {}): Promise<unknown> =>
    clock.run(
      ottla.producer().sendAll(
        topic,
        Array.from({ length }, () => ({ value: "job", ...fields })),
      ),
    );
  const progress = async (group: string) => (await clock.run(admin.shareProgress([group])))[0];
  const workers = [work("later"), work("now")];

  const deliverAt = clock.wallMs() + DELAY_MS;
  await send("later", 400, { deliverAt });
  await clock.advance(2_000);
  expect((await progress("later"))?.blockedReason ?? null).toBeNull();
  await send("later", 1, { deliverAt });
  await clock.advance(2_000);
  expect((await progress("later"))?.blockedReason).toMatch(/has 400 unfinished records.*limit is 400\./);

  await send("later", 599, { deliverAt });
  await send("now", 1000);
  await clock.advance(5_000);
  const offsets = Array.from({ length: 1000 }, (_, offset) => offset);
  expect(done.now.toSorted((one, other) => one - other)).toEqual(offsets);
  expect([done.later, await progress("later")]).toMatchObject([[], { waiting: 400 }]);

  await clock.advance(DELAY_MS);
  expect(done.later.toSorted((one, other) => one - other)).toEqual(offsets);
  stop.abort();
  await clock.run(Promise.all(workers));
});

test("deleting a group whose jobs wait for a long time makes room for the jobs of other groups", async () => {
  await using cluster = await startCluster({ "group.share.max.unfinished.records": 400 });
  const { clock, ottla } = cluster;
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: "jobs", assignments: [[1, 2, 3]] }));
  const delayed = Array.from({ length: 300 }, () => ({ value: "later", deliverAt: clock.wallMs() + 86_400_000 }));
  await clock.run(ottla.producer().sendAll("jobs", [...delayed, { value: "now" }]));
  const served: string[] = [];
  const runOneJob = async (shareGroup: string): Promise<void> => {
    const done = new AbortController();
    await using worker = ottla.consumer({ shareGroup, topics: ["jobs"] });
    await worker.run({ signal: done.signal, eachRecord: () => done.abort() });
    served.push(shareGroup);
  };
  await clock.run(runOneJob("unused"));
  const second = runOneJob("second");
  await clock.advance(5_000);
  expect(served).toEqual(["unused"]);

  await clock.run(admin.deleteGroups(["unused"]));
  await clock.advance(61_000);
  expect(served).toEqual(["unused", "second"]);
  await second;
});

test("the status names the limit when due jobs of a group without workers fill it, and block another group", async () => {
  await using cluster = await startCluster({ "group.share.max.unfinished.records": 1000 });
  const { clock, ottla } = cluster;
  const admin = ottla.admin();
  await clock.run(admin.createTopics(["stopped", "running"].map((name) => ({ name, assignments: [[1, 2, 3]] }))));
  const jobs = (length: number, delayMs: number) => Array.from({ length }, () => ({ value: "job", deliverAt: clock.wallMs() + delayMs }));
  const runOneJob = async (topic: string, done = new AbortController()): Promise<void> => {
    await using worker = ottla.consumer({ shareGroup: topic, topics: [topic] });
    await worker.run({ signal: done.signal, eachRecord: () => done.abort() });
  };
  // The job for tomorrow keeps the others in the broker's memory after they have become due.
  await clock.run(ottla.producer().sendAll("stopped", [...jobs(1, 86_400_000), ...jobs(900, DELAY_MS), { value: "now" }]));
  await clock.run(runOneJob("stopped"));
  await clock.advance(DELAY_MS);
  await clock.run(ottla.producer().sendAll("running", [...jobs(200, 86_400_000), { value: "now" }]));
  const stop = new AbortController();
  const blocked = runOneJob("running", stop);
  await clock.advance(5_000);
  expect(await clock.run(admin.describeHealth())).toMatchObject({ headline: "Needs attention", nearLimits: [{ name: "waiting_jobs" }] });
  expect((await clock.run(admin.shareProgress(["running"])))[0]?.blockedReason).toContain("raise group.share.max.unfinished.records");
  stop.abort();
  await clock.run(blocked);
});
