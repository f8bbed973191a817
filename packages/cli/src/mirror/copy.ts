// The commands that copy into Ottla: `ottla mirror start` and `finish`.
import { messageOf, parseDurationMs } from "@ottla/host";
import {
  failOver,
  failOverStopped,
  finish,
  Mirror,
  MirrorError,
  mirrorMetrics,
  type MirrorOptions,
  QUIET_MIN_MS,
  rememberFinished,
  type Side,
} from "@ottla/mirror";
import type { SchemaRegistry } from "@ottla/schemas";
import { UsageError } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import { printTable, showJson } from "../output/show.ts";
import { counted } from "../output/size.ts";
import { WaitingLine } from "../output/waiting-line.ts";
import { bytesPerSecond } from "../records/rate.ts";
import { openRegistry } from "../schemas/registry-options.ts";
import { filtersOf, optionsOf, requireMirrorTarget, type RouteFlags, type SideName, withRoute, withSide } from "./connect.ts";
import { serveMetrics } from "./metrics-server.ts";
import { MirrorProgress } from "./progress.ts";
import { groupsView } from "./reports.ts";

interface CopyFlags extends RouteFlags, Readonly<Partial<Record<`${SideName}Registry` | "rate", string>>> {
  readonly acls: boolean;
}

export interface StartFlags extends CopyFlags {
  readonly metrics?: string;
}

export interface FinishFlags extends CopyFlags {
  readonly quietFor?: string;
  readonly wait: string;
  readonly acceptLoss: boolean;
}

export async function startMirror(flags: StartFlags, context: CommandContext): Promise<void> {
  context.runsUntilStopped();
  await withMirror(flags, context, async (mirror, line) => {
    await using server = flags.metrics === undefined ? null : await serveMetrics(flags.metrics, () => mirrorMetrics(mirror));
    context.terminal.error(`Mirroring until Ctrl-C${server === null ? "" : `; metrics are at ${server.url}`}\n`);
    const progress = new MirrorProgress(mirror);
    line.follow(() => progress.textAt(performance.now()));
    await mirror.run();
  });
}

export async function finishMirror(flags: FinishFlags, context: CommandContext): Promise<void> {
  if (flags.acceptLoss) return failOverMirror(flags, context);
  const { terminal } = context;
  const quietMs = flags.quietFor === undefined ? null : durationOf("--quiet-for", flags.quietFor);
  const waitMs = durationOf("--wait", flags.wait);
  if (waitMs <= (quietMs ?? QUIET_MIN_MS))
    throw new UsageError(`--wait ${flags.wait} must be longer than --quiet-for ${flags.quietFor ?? `${QUIET_MIN_MS / 1000}s`}`);
  const finished = await withMirror(flags, context, (mirror, line) => {
    let text: string | null = null;
    line.follow(() => text);
    return finish(mirror, {
      quietMs,
      waitMs,
      onWaiting: ([first, ...more]) => (text = `Waiting. ${first}${more.length > 0 ? ` (and ${more.length} more)` : ""}`),
    });
  });
  for (const warning of finished.warnings) terminal.error(`Warning: ${warning}\n`);
  if (flags.json) return showJson(terminal, finished);
  await terminal.write(
    finished.topics.length === 0 ? "The topics are writable already.\n" : `Made ${counted(finished.topics.length, "topic")} writable.\n`,
  );
  if (finished.topics.length > 0)
    await terminal.write(finished.groups.length === 0 ? "The source lists no group that reads these topics.\n" : "\n");
  await printTable(terminal, finished.groups, groupsView);
  if (finished.groups.some(({ state }) => state === "active"))
    await terminal.write("\nKeep `ottla mirror start` running until the active groups are ready.\n");
}

async function failOverMirror(flags: FinishFlags, context: CommandContext): Promise<void> {
  const filters = filtersOf(flags);
  const from = (flags.from ?? flags.fromContext) === undefined ? null : optionsOf("from", flags, context);
  const makeWritable = async (target: Side): Promise<string[]> => {
    if (from === null) return failOver(target, filters.includes);
    // A wrong address or password must not pass for a source that is gone.
    await withSide(from, async () => {}).catch((cause: unknown) => {
      throw new MirrorError(
        "CANNOT_CONNECT",
        `${messageOf(cause)}\nIf the source is gone, leave out --from and --from-context to fail over without it`,
        { cause },
      );
    });
    return withSide(from, (source) => failOverStopped({ source, target, ...filters }));
  };
  await withSide(optionsOf("to", flags, context), async (target) => {
    await requireMirrorTarget(target);
    const topics = await makeWritable(target);
    if (topics.length === 0)
      throw new MirrorError("NO_TOPICS", "The target has no mirror that matches --topics; those that are finished are writable already");
    // First, because applications wait for this, and a damaged target may be slow to do the rest.
    if (!flags.json)
      await context.terminal.write(
        `Made ${counted(topics.length, "topic")} writable without the source. Records that were not copied yet are missing in the target. A transaction may have been copied in some of its partitions but not in others. Consumer groups may process some records again.\n`,
      );
    const warnings = await rememberFinished(target, filters.includes);
    for (const warning of warnings) context.terminal.error(`Warning: ${warning}\n`);
    if (flags.json) await showJson(context.terminal, { topics, warnings, groups: [] });
  });
}

async function withMirror<T>(
  flags: CopyFlags,
  context: CommandContext,
  work: (mirror: Mirror, line: WaitingLine) => Promise<T>,
): Promise<T> {
  using line = new WaitingLine(context.terminal);
  const options: MirrorOptions = {
    bytesPerSecond: flags.rate === undefined ? Infinity : bytesPerSecond("--rate", flags.rate),
    copiesAccess: flags.acls,
    copySchemas: await schemaCopier(flags, context),
    onNotice(text) {
      line.clear();
      context.terminal.error(`${text}\n`);
    },
  };
  return await withRoute(flags, context, async (route) => {
    await requireMirrorTarget(route.target);
    if (options.copySchemas === null) options.onNotice("Schemas are not copied without --from-registry and --to-registry");
    return work(new Mirror(route, options), line);
  });
}

async function schemaCopier(flags: CopyFlags, context: CommandContext): Promise<MirrorOptions["copySchemas"]> {
  const [from, to] = [await registryOf("from", flags, context), await registryOf("to", flags, context)];
  if (from === null && flags.toRegistry === undefined) return null;
  if (from === null || to === null)
    throw new UsageError("Copying schemas needs both --from-registry and --to-registry; Ottla's is at http://HOST:9094/registry");
  const { copyRegistry } = await import("../schemas/copy-registry.ts");
  let reservesIds = true;
  return async () => {
    const { warnings } = await copyRegistry(from, to, { dryRun: false, reservesIds, signal: context.signal });
    reservesIds = false;
    return warnings;
  };
}

async function registryOf(side: SideName, flags: CopyFlags, context: CommandContext): Promise<SchemaRegistry | null> {
  const cluster = optionsOf(side, flags, context);
  const registry = flags[`${side}Registry`] ?? cluster.registryVariables?.()?.OTTLA_SCHEMA_REGISTRY;
  if (registry === undefined) return null;
  if (!/^https?:\/\//i.test(registry)) throw new UsageError(`--${side}-registry must be a URL that begins with http:// or https://`);
  return openRegistry({ registry }, cluster);
}

function durationOf(option: string, text: string): number {
  const ms = parseDurationMs(text);
  if (ms === null) throw new UsageError(`${option} must be a duration such as 30s or 5min, not "${text}"`);
  return ms;
}
