import { nodeHost, silentLogger } from "@ottla/host";
import { choosePoint, listPoints, openObjectStore, retryingStore, sharedStoreWarnings } from "@ottla/remote";
import { UsageError } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import { type BackupSource, pointChoice, type SourceFlags } from "./source.ts";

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
