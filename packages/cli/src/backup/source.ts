import type { Codecs, ObjectStore } from "@ottla/host";
import type { PointChoice, PointName } from "@ottla/remote";
import { type Command, Option } from "commander";
import { parseTime } from "../groups/times.ts";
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
