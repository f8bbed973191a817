import { type Codecs, nodeHost, type ObjectStore, silentLogger } from "@ottla/host";
import {
  choosePoint,
  listPoints,
  openObjectStore,
  type PointChoice,
  type PointName,
  retryingStore,
  sharedStoreWarnings,
} from "@ottla/remote";
import { type Command, Option } from "commander";
import { UsageError } from "../exit-codes.ts";
import { parseTime } from "../groups/times.ts";
import type { CommandContext } from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";

export interface SourceFlags {
  readonly from?: string | undefined;
  readonly until?: string | undefined;
  readonly point?: string | undefined;
}

/** The backup that a command reads. */
export interface BackupSource extends Disposable {
  readonly store: ObjectStore;
  readonly codecs: Codecs;
  /** The restore points up to --until or --point, oldest first, and the last of them.
   * @throws Error if there is none */
  points(): Promise<{ readonly all: PointName[]; readonly newest: PointName }>;
}

export function withSourceOptions(command: Command): Command {
  return command
    .option("--from <url>", "the object store, such as s3://backups/shop or file:///mnt/backups (OTTLA_REMOTE_STORAGE_URL)")
    .option("--json", "print JSON, for programs", false);
}

export function pointOption(): Option {
  return new Option("--point <number>", "the restore point with this number in ottla backup list").conflicts("until");
}

/** @throws UsageError */
export function pointChoice({ until, point }: SourceFlags): PointChoice {
  return {
    untilMs: until === undefined ? undefined : parseTime("--until", until).timestamp,
    number: point === undefined ? undefined : parseWholeNumber("--point", point, 1),
  };
}

/** @throws UsageError */
export function openSource(flags: SourceFlags, { env, terminal, signal }: CommandContext): BackupSource {
  const { from } = flags;
  const choice = pointChoice(flags);
  const host = nodeHost();
  const opened = openObjectStore(host, from ?? env.OTTLA_REMOTE_STORAGE_URL ?? "");
  if (opened === null)
    throw new UsageError(
      "Name the backup with --from or OTTLA_REMOTE_STORAGE_URL, such as --from s3://backups/shop or --from file:///mnt/backups",
    );
  const warn = (_: object, text: string): void => terminal.error(`Warning: ${text}\n`);
  const store = retryingStore(opened, host.clock, { ...silentLogger, warn });
  return {
    store,
    codecs: host.codecs,
    async points() {
      const newest = await choosePoint(store, choice, signal);
      for (const warning of await sharedStoreWarnings(store, signal)) warn({}, warning);
      const older = (await listPoints(store, signal)).filter(({ barrier }) => barrier < newest.barrier);
      return { all: [...older.map(({ barrier, timeMs }) => ({ barrier, timeMs })), newest], newest };
    },
    [Symbol.dispose]: () => store.close(),
  };
}
