import { memoryHost } from "@ottla/host";
import { Pace } from "@ottla/log";
import { batches, decodeBatchSync, type pb } from "@ottla/protocol";
import { blobReader, extentsFrom, readManifest, writeClaim } from "@ottla/remote";
import { expect } from "vitest";
import { openRig } from "../partition/partition.test.kit.ts";
import { hasWork, isReached, remoteStartOffset } from "./partition-upload.ts";
import { Uploader } from "./uploader.ts";

const URL = "memory://backups";
const { signal } = new AbortController();
const storeId = "0".repeat(32);

/** One partition with its uploader, and controllers that accept every upload. */
export async function uploading(objectBytes: number, overrides: Record<string, string> = {}) {
  const host = memoryHost();
  const { clock, random, codecs } = host;
  const rig = await openRig(host, { overrides: { "segment.bytes": "1024", ...overrides } });
  const { partition, environment, run } = rig;
  const store = host.objectStores.open(URL);
  await run(writeClaim(store, { clusterId: "c", storeId }, signal));
  const state: { remote: pb.RemoteLogRecord | undefined; tiered: boolean } = { remote: undefined, tiered: false };
  Object.assign(environment, { tiering: { ...environment.tiering, remoteLog: () => state.remote } });
  const commit = async ({ changes }: pb.ChangeRemoteLogsCommand) => {
    for (const change of changes)
      state.remote = {
        ...change,
        upload: change.upload ?? state.remote?.upload,
        tiered: state.tiered,
        uploadEpoch: change.leaderEpoch,
        damage: undefined,
      };
    return { outcomes: changes.map(() => ({ errorCode: 0, errorMessage: "" })) };
  };
  const uploader = new Uploader({ store, place: 0, clock, random, codecs, objectBytes, signal, commit });
  const read = blobReader(store, signal);
  const goal = (isExact: boolean) => {
    const leader = partition.requireLeader();
    const { remote } = state;
    return { leader, remote, startOffset: remoteStartOffset(leader, remote), endOffset: partition.highWatermark, isExact };
  };
  const round = async (isExact: boolean, wanted = goal(isExact)) =>
    run(uploader.runRound([wanted], { storeId, barrier: 1 } as pb.BackupRecord));
  const manifest = () => run(readManifest(read, state.remote?.upload));
  return {
    ...rig,
    bucket: host.objectStores.shared.bucket(URL),
    state,
    read,
    goal,
    round,
    manifest,
    async upload() {
      while (!isReached(goal(true)) || hasWork(goal(false), objectBytes)) expect(await round(!isReached(goal(true)))).toEqual([]);
    },
    async produce(batch: Uint8Array, transaction: number | null = null) {
      await run(partition.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs: clock.wallMs(), transaction }).acknowledged);
    },
    compact: () =>
      run(
        partition.compact(clock.wallMs(), { mapBytes: 1 << 20, secret: new Uint8Array(8), codecs, pace: new Pace(clock, () => Infinity) }),
      ),
    /** The records in the store from its start offset on. */
    async stored() {
      const { log } = await manifest();
      const start = state.remote?.startOffset ?? 0;
      const download = async () => {
        const records = [];
        for await (const { blob } of extentsFrom(read, log.extents, start))
          for (const { header, bytes } of batches(await read(blob))) if (!header.isControl) records.push(...decodeBatchSync(bytes));
        return records.filter(({ offset }) => offset >= start);
      };
      const textOf = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString();
      return (await run(download())).map(({ offset, key, value }) => ({ offset, key: textOf(key), value: textOf(value) }));
    },
  };
}
