import { DiskError, memoryHost, silentLogger as logger } from "@ottla/host";
import { expect, test, vi } from "vitest";
import { EntryLog } from "./entry-log.ts";
import type { VoteFile } from "./vote-file.ts";
import { Writer } from "./writer.ts";

test("a truncation that meets a full disk is made once there is space", async () => {
  const host = memoryHost();
  const { clock, disk } = host;
  const [onFatal, onPersisted, onProgress] = [vi.fn<() => void>(), vi.fn<() => void>(), vi.fn<() => void>()];
  const log = await clock.run(EntryLog.open({ host, directory: "/quorum", logger, onFatal, onProgress }));
  const writer = new Writer({ votes: {} as VoteFile, log, clock, logger, onFatal, onPersisted });
  onProgress.mockImplementation(() => writer.checkProgress());
  const save = (id: number, index: number, term: number, truncateFrom: number | null = null) =>
    writer.save({ id, vote: null, truncateFrom, entries: [{ index, term, data: Uint8Array.of(id), voters: null }] });
  // Retries without a pause would block the event loop, and the test's timeout with it.
  const truncateFrom = log.truncateFrom.bind(log);
  let attempts = 0;
  log.truncateFrom = (index) => (++attempts > 100 ? new Promise(() => {}) : truncateFrom(index));

  save(1, 1, 1);
  save(2, 2, 1);
  await clock.advance(1_000);
  disk.fault = (operation, path) => (operation === "write" ? new DiskError(operation, path, "ENOSPC") : undefined);
  save(3, 3, 1);
  save(4, 2, 2, 2);
  await clock.advance(100);
  expect(onPersisted).toHaveBeenLastCalledWith(2);

  disk.fault = null;
  await clock.advance(2_000);
  expect(onPersisted).toHaveBeenLastCalledWith(4);
  expect((await clock.run(log.read(1, 9, 1024))).map(({ data }) => data[0])).toEqual([1, 4]);
  expect(onFatal).not.toHaveBeenCalled();
});
