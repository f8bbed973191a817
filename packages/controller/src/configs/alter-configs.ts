import { DELAYED_JOBS_UNTIL, isMirrorSetting, pb, ProtocolError } from "@ottla/protocol";
import { splitList } from "@ottla/settings";
import { type ConfigTarget, findTarget } from "./config-target.ts";
import type { Context } from "../commands/context.ts";
import { updateEligibleReplicas } from "../partitions/elections.ts";
import { MIN_IN_SYNC } from "../partitions/partition-change.ts";
import { outcomeOf } from "../commands/outcome.ts";

/** `valueType` of a setting that is a comma-separated list, as in Kafka's DescribeConfigs. */
const LIST = 7;

interface Change {
  readonly name: string;
  /** Undefined to remove the setting. */
  readonly value: string | undefined;
}

/** Alters settings of several resources. For each resource either all changes are made or none. */
export function alterConfigs(context: Context, call: pb.AlterConfigsCall): pb.AlterConfigsAnswer {
  const keyOf = ({ type, name }: pb.AlterResource): string => `${type}/${name}`;
  const byKey = Map.groupBy(call.resources, keyOf);
  const alter = (resource: pb.AlterResource): void => {
    if (byKey.get(keyOf(resource))?.length !== 1)
      throw new ProtocolError("INVALID_REQUEST", `Cannot alter the settings of "${resource.name}": the request names it twice`);
    // The target is the topic, group or broker whose settings change, or the cluster-wide defaults.
    const target = findTarget(context, resource);
    // The leaders of a topic's partitions store the due times of their jobs independently, so a broker may only raise that time.
    const isOutdated = ({ name, value }: Change): boolean =>
      name === DELAYED_JOBS_UNTIL && context.requester === undefined && Number(value) < Number(target.configs.get(name));
    const changes = resolveChanges(target, resource).filter((change) => !isOutdated(change));
    target.checkTogether?.(withChanges(target.configs, changes));
    if (!call.validateOnly) write(context, target, changes);
  };
  return {
    resources: call.resources.map((resource) => ({
      type: resource.type,
      name: resource.name,
      ...outcomeOf(() => alter(resource)),
    })),
  };
}

/**
 * Turns the requested operations into the new values. A deleted setting gets the value of `target.fallback`, or is removed if that is
 * undefined.
 */
function resolveChanges(target: ConfigTarget, { name, changes: requested, replace }: pb.AlterResource): Change[] {
  const changes = requested.map((change) => resolveChange(target, change));
  const changedNames = new Set(changes.map((change) => change.name));
  if (changedNames.size !== changes.length)
    throw new ProtocolError("INVALID_REQUEST", `Cannot alter the settings of "${name}": the request names a setting twice`);
  // With `replace`, as in Kafka's non-incremental AlterConfigs, the settings that the request does not name are deleted.
  // That must not make a mirror writable, or give up delayed jobs.
  const stays = (each: string): boolean => changedNames.has(each) || isMirrorSetting(each) || each === DELAYED_JOBS_UNTIL;
  const omitted = replace ? [...target.configs.keys()].filter((each) => !stays(each)) : [];
  return [...changes, ...omitted.map((each) => ({ name: each, value: target.fallback(each) }))];
}

/** Writes the settings that really change into the pending entry and updates what depends on them. */
function write({ entry, ...environment }: Context, target: ConfigTarget, changes: readonly Change[]): void {
  const effective = changes.filter(({ name, value }) => target.configs.get(name) !== value);
  for (const { name, value } of effective) entry.write({ case: "config", value: target.record(name, value) });
  if (effective.some(({ name }) => name === MIN_IN_SYNC)) updateEligibleReplicas(entry, environment, target.partitions());
  if (changes.length > 0) target.afterWrite?.();
}

function withChanges(configs: ReadonlyMap<string, string>, changes: readonly Change[]): ReadonlyMap<string, string> {
  const after = new Map(configs);
  for (const { name, value } of changes)
    if (value === undefined) after.delete(name);
    else after.set(name, value);
  return after;
}

function resolveChange(target: ConfigTarget, { name: requestedName, operation, value: given }: pb.AlterConfig): Change {
  const name = target.storedName(requestedName);
  // Deleting an unknown setting succeeds, as in Kafka: tools delete settings without checking that they exist.
  if (operation === pb.AlterOperation.ALTER_DELETE) return { name, value: target.fallback(name) };
  if (given === undefined) throw new ProtocolError("INVALID_REQUEST", `Cannot change ${requestedName} without a value`);
  const value = operation === pb.AlterOperation.ALTER_SET ? given : changedList(target, name, operation, given);
  target.check(name, value);
  return { name, value };
}

function changedList(target: ConfigTarget, name: string, operation: pb.AlterOperation, items: string): string {
  const setting = settingOf(target, name);
  if (setting.valueType !== LIST)
    throw new ProtocolError("INVALID_CONFIG", `Cannot append to or subtract from ${name}: it is not a list; set it instead`);
  const present = splitList(setting.value ?? "");
  const givenItems = splitList(items);
  if (operation === pb.AlterOperation.ALTER_APPEND) return [...present, ...without(givenItems, present)].join(",");
  if (operation === pb.AlterOperation.ALTER_SUBTRACT) return without(present, givenItems).join(",");
  throw new ProtocolError("INVALID_REQUEST", `Cannot change ${name} by operation ${operation}: 0 sets, 1 deletes, 2 appends, 3 subtracts`);
}

function without(items: readonly string[], others: readonly string[]): string[] {
  const excluded = new Set(others);
  return items.filter((item) => !excluded.has(item));
}

function settingOf(target: ConfigTarget, name: string): pb.DescribedConfig {
  const setting = target.describe().find((each) => each.name === name);
  // `check` is called only for its better error, which suggests the closest known name. The next line is for the case that it does not
  // throw.
  if (setting === undefined) target.check(name, "");
  if (setting === undefined) throw new ProtocolError("INVALID_CONFIG", `This resource has no setting "${name}"`);
  return setting;
}
