// The two clusters of `ottla mirror`.
import { forwardAbort, messageOf } from "@ottla/host";
import { matchesAny, MirrorError, type Route, Side, topicFilter } from "@ottla/mirror";
import { ProtocolError } from "@ottla/protocol";
import { UsageError } from "../exit-codes.ts";
import { type ClusterOptions, clusterOptions, type CommandContext, requireGrpc, withClient } from "../invocation.ts";

export type SideName = "from" | "to";

export interface RouteFlags extends Readonly<Partial<Record<SideName | `${SideName}Context`, string>>> {
  readonly topics: readonly string[];
  readonly exclude: readonly string[];
  readonly excludeGroups: readonly string[];
  readonly timeout: string;
  readonly json?: boolean;
}

/** @throws UsageError */
export function optionsOf(side: SideName, flags: RouteFlags, context: CommandContext): ClusterOptions {
  const [bootstrap, name] = [flags[side], flags[`${side}Context`]];
  const shared = { timeout: flags.timeout, json: false };
  if (name !== undefined && bootstrap === undefined) return clusterOptions({ ...shared, context: name }, context);
  // A login in the variables belongs to one cluster, and must not be sent to the other.
  if (bootstrap !== undefined && name === undefined) return clusterOptions({ ...shared, bootstrap }, { ...context, env: {} });
  throw new UsageError(`Name the ${side === "from" ? "source" : "target"} with either --${side} HOST:PORT or --${side}-context NAME`);
}

/** @throws UsageError */
export function filtersOf({ topics, exclude, excludeGroups }: RouteFlags): Omit<Route, "source" | "target"> {
  if ([...topics, ...exclude].some((pattern) => /,(?!\d*\})/.test(pattern)))
    throw new UsageError("A pattern is a regular expression, not a list: write 'orders|payments', or repeat the flag");
  try {
    const isExcluded = matchesAny(excludeGroups);
    return { includes: topicFilter(topics, exclude), includesGroup: (group) => !isExcluded(group) };
  } catch (error) {
    throw new UsageError(`A pattern is a regular expression, such as 'shop.*': ${messageOf(error)}`);
  }
}

/** Whatever `work` has started on the side ends with it. */
export function withSide<T>(options: ClusterOptions, work: (side: Side) => Promise<T>): Promise<T> {
  let isConnected = false;
  return withClient(options, async (ottla) => {
    isConnected = true;
    const ending = new AbortController();
    using _ = forwardAbort(options.context.signal, ending);
    try {
      return await work(new Side(ottla, ending.signal));
    } finally {
      ending.abort(new MirrorError("ENDED", "the command has ended"));
    }
  }).catch((cause: unknown) => {
    if (isConnected || options.contextName !== undefined || options.context.signal.aborted || !(cause instanceof ProtocolError))
      throw cause;
    throw new MirrorError(
      "CANNOT_CONNECT",
      `${cause.message}\nFor TLS or a login, give such flags to \`ottla context add\`, and use --from-context or --to-context`,
      { cause },
    );
  });
}

export function withRoute<T>(flags: RouteFlags, context: CommandContext, work: (route: Route) => Promise<T>): Promise<T> {
  const [from, to, filters] = [optionsOf("from", flags, context), optionsOf("to", flags, context), filtersOf(flags)];
  return withSide(to, (target) =>
    withSide(from, async (source) => {
      await Promise.all([source, target].map((side) => side.topics(() => false)));
      // An Ottla that has replaced a Kafka image may have taken its cluster id.
      if (source.clusterId === target.clusterId && source.cluster.isOttla === target.cluster.isOttla)
        throw new UsageError(`The source and the target are the same cluster, or have the same id ${source.clusterId}`);
      for (const pattern of flags.topics)
        if (!source.topicNames.some(topicFilter([pattern])))
          context.terminal.error(`Warning: no topic of the source matches --topics ${pattern}\n`);
      return work({ source, target, ...filters });
    }),
  );
}

export async function requireMirrorTarget({ ottla, cluster }: Side): Promise<void> {
  if (!cluster.isOttla)
    throw new UsageError(
      "The target is not an Ottla cluster: check the order of --from and --to. To copy to Kafka, use `ottla mirror back`",
    );
  await requireGrpc(ottla, "--to");
}
