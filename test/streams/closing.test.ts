import { join } from "node:path";
import { json, Ottla } from "@ottla/client";
import { type App, run, stream } from "@ottla/streams";
import { TestNode } from "@ottla/testbed";
import { expect, onTestFinished, test, vi } from "vitest";
import { Committer } from "../../packages/streams/src/run/committer.ts";
import { Standbys } from "../../packages/streams/src/run/standbys.ts";

/** More than a task processes at a time, so that records are left when the program is closed. */
const BACKLOG = 5_000;

test("a process that keeps standbys closes while records wait for it, and the other process counts them", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap, logger: false });
  for (const name of ["visits", "counts"]) await ottla.admin().createTopic({ name, partitions: 2 });
  const counting = (onVisit: () => void) => stream("visits", json()).peek(onVisit).group().count({ name: "counts" }).to("counts");
  const start = (program: ReturnType<typeof counting>, name: string): Promise<App> =>
    run(program, { bootstrap: node.bootstrap, id: "counter", stateDirectory: join(node.directory, name), standbys: 1, logger: false });
  const counts = counting(() => {});
  await using other = await start(counts, "other");
  await using closing: App = await start(
    counting(() => void closing.close()),
    "closing",
  );
  const shares = () => [closing.status.partitions.length, closing.status.standbys.filter(({ lag }) => lag === 0).length];
  await expect.poll(shares, { timeout: 20_000 }).toEqual([1, 1]);

  // As on a slow disk, stopping the standby takes longer than the last transaction.
  const stop = Standbys.prototype[Symbol.asyncDispose];
  const commit = vi.spyOn(Committer.prototype, "commit");
  vi.spyOn(Standbys.prototype, Symbol.asyncDispose).mockImplementationOnce(async function (this: Standbys) {
    await Promise.all(commit.mock.results.map(({ value }) => value as Promise<unknown>));
    await stop.call(this);
  });
  onTestFinished(() => void vi.restoreAllMocks());

  const partition = closing.status.partitions[0]?.partition ?? -1;
  const visits = Array.from({ length: BACKLOG }, () => ({ key: "ann", value: "1", partition }));
  await ottla.producer().sendAll("visits", visits);
  await closing.finished;

  await using reader = ottla.consumer({ assign: ["counts"], offsetReset: "earliest", count: BACKLOG });
  let last = "";
  for await (const { value } of reader) last = String(value);
  expect([last, other.status.state]).toEqual([String(BACKLOG), "running"]);
}, 30_000);
