import { OptionError } from "../../errors.ts";
import { enumOption, describeValue, wholeNumberOption } from "../../options.ts";
import { checkedName, topicName, type Topic } from "../../topic/topic.ts";
import type { GroupConsumerOptions } from "../options.ts";
import type { DropInMember, StreamMember } from "./seams.ts";
import { TopicPattern } from "./topic-pattern.ts";

/** The most topic names that the cluster accepts from one member. */
const MAX_TOPICS = 10_000;

/** Short, so that other members soon get the partitions of a killed process, but long enough for a live process to reconnect. */
const DEFAULT_DISCONNECT_TIMEOUT_MS = 5_000;

/** Kafka's default. */
const DEFAULT_SESSION_TIMEOUT_MS = 45_000;

/** The assignors that only one of the group protocols has. Both have `range`. */
const protocolOfAssignor: Readonly<Record<string, GroupProtocol>> = {
  uniform: "consumer",
  "cooperative-sticky": "classic",
  RoundRobinAssigner: "classic",
};

export type GroupProtocol = NonNullable<GroupConsumerOptions["groupProtocol"]>;

type Callbacks = Pick<GroupConsumerOptions, "onAssigned" | "onRevoked" | "onLost">;

/** The options of a consumer that is a member of a group. */
export interface GroupSettings {
  readonly group: string;
  /** The subscribed topics; empty if the subscription is a regular expression. */
  readonly names: readonly string[];
  /** The codecs of the topics, by their names. */
  readonly codecs: ReadonlyMap<string, Topic<unknown, unknown>>;
  /**
   * The subscription's regular expression as it is sent to the cluster: in RE2's syntax, matching whole topic names. Empty for a list of
   * topics.
   */
  readonly pattern: string;
  /** The subscription's regular expression for matching topic names in the client. Null for a list of topics. */
  readonly expression: TopicPattern | null;
  readonly instanceId: string | undefined;
  /** Whether a static member expects to come back after `close`, so that its partitions stay reserved for it. */
  readonly returns: boolean;
  readonly rack: string;
  /** The protocol that the options need; null if either will do. */
  readonly groupProtocol: GroupProtocol | null;
  /** The options that were given although only the classic protocol has them, as they are named in a message. */
  readonly classicOptions: readonly string[];
  /** Empty: the cluster or the group chooses. */
  readonly assignor: string;
  readonly rebalanceTimeoutMs: number;
  /** How long the member's connection may be broken before the group removes it. 0: only the session timeout applies. */
  readonly disconnectTimeoutMs: number;
  readonly hasOwnDisconnectTimeout: boolean;
  /** Only for the classic protocol. */
  readonly sessionTimeoutMs: number;
  readonly callbacks: Callbacks;
  readonly dropIn: DropInMember | null;
  readonly stream: StreamMember | null;
}

/** Validates the options of a group member and fills in the defaults.
 * @throws OptionError */
export function groupSettings(options: GroupConsumerOptions<string | Topic<unknown, unknown>>): GroupSettings {
  const { group, topics, instanceId, onAssigned, onRevoked, onLost, dropInMember: dropIn = null, streamMember: stream = null } = options;
  if ("assign" in options)
    throw new OptionError("assign", "Cannot use assign together with topics: the group decides which partitions this consumer reads");
  if (group === undefined)
    throw new OptionError(
      "group",
      'Cannot consume topics without a group: name one, such as group: "billing", or use assign instead of topics to read all partitions without a group',
    );
  if (instanceId === "" || (instanceId !== undefined && typeof instanceId !== "string"))
    throw new OptionError("instanceId", `Cannot use instanceId: ${describeValue(instanceId)}: it must be a name, or left out`);
  for (const [name, callback] of Object.entries({ onAssigned, onRevoked, onLost }))
    if (callback !== undefined && typeof callback !== "function")
      throw new OptionError(name, `Cannot use ${name}: ${describeValue(callback)}: it must be a function`);
  const list = topics instanceof RegExp || (dropIn !== null && topics.length === 0) ? [] : checkedTopics(topics);
  return {
    group,
    names: list.map(topicName),
    codecs: new Map(list.flatMap((topic) => (typeof topic === "string" ? [] : [[topic.name, topic]]))),
    pattern: topics instanceof RegExp ? toWholeNamePattern(topics) : "",
    expression: topics instanceof RegExp ? new TopicPattern(topics) : null,
    instanceId,
    rack: options.rack ?? "",
    returns: enumOption("returns", options.returns, true, [true, false]),
    ...protocolSettings(options),
    rebalanceTimeoutMs: wholeNumberOption("rebalanceTimeoutMs", options.rebalanceTimeoutMs, 300_000, {
      min: 1_000,
      max: 86_400_000,
      unit: "ms",
    }),
    // By default a static member has no disconnect timeout, so that it keeps its partitions while it restarts.
    disconnectTimeoutMs:
      options.disconnectTimeoutMs === undefined && instanceId !== undefined
        ? 0
        : wholeNumberOption("disconnectTimeoutMs", options.disconnectTimeoutMs, DEFAULT_DISCONNECT_TIMEOUT_MS, {
            min: 500,
            max: 60_000,
            unit: "ms",
          }),
    hasOwnDisconnectTimeout: options.disconnectTimeoutMs !== undefined,
    dropIn,
    stream,
    callbacks: { ...(onAssigned && { onAssigned }), ...(onRevoked && { onRevoked }), ...(onLost && { onLost }) },
  };
}

/** The assignor to ask the cluster for, in the consumer protocol. Empty: the cluster chooses. */
export function serverAssignor({ assignor }: GroupSettings): string {
  return protocolOfAssignor[assignor] === "classic" ? "" : assignor;
}

function protocolSettings(
  options: Pick<GroupConsumerOptions, "groupProtocol" | "assignor" | "sessionTimeoutMs">,
): Pick<GroupSettings, "groupProtocol" | "classicOptions" | "assignor" | "sessionTimeoutMs"> {
  const groupProtocol = enumOption<GroupProtocol | "">("groupProtocol", options.groupProtocol, "", ["classic", "consumer"]);
  const assignor = enumOption("assignor", options.assignor, "", ["uniform", "range", "cooperative-sticky", "RoundRobinAssigner"]);
  const limits = { min: 1_000, max: 3_600_000, unit: "ms" } as const;
  const sessionTimeoutMs = wholeNumberOption("sessionTimeoutMs", options.sessionTimeoutMs, DEFAULT_SESSION_TIMEOUT_MS, limits);
  const needs = [
    { name: "groupProtocol", label: `groupProtocol: "${groupProtocol}"`, protocol: groupProtocol || undefined },
    { name: "assignor", label: `assignor: "${assignor}"`, protocol: protocolOfAssignor[assignor] },
    { name: "sessionTimeoutMs", label: "sessionTimeoutMs", protocol: options.sessionTimeoutMs === undefined ? undefined : "classic" },
  ].filter(({ protocol }) => protocol !== undefined);
  const [first] = needs;
  const conflict = needs.find(({ protocol }) => protocol !== first?.protocol);
  if (conflict !== undefined)
    throw new OptionError(
      conflict.name,
      `Cannot use ${conflict.label} with ${first?.label}: it needs groupProtocol: "${conflict.protocol}"`,
    );
  const classicOptions = needs.filter(({ protocol }) => protocol === "classic").map(({ label }) => label);
  return { groupProtocol: classicOptions.length > 0 ? "classic" : groupProtocol || null, classicOptions, assignor, sessionTimeoutMs };
}

function checkedTopics(topics: readonly (string | Topic<unknown, unknown>)[]): readonly (string | Topic<unknown, unknown>)[] {
  if (!Array.isArray(topics) || topics.length === 0)
    throw new OptionError("topics", 'Cannot consume without topics: name them, such as topics: ["orders"], or give a regular expression');
  if (topics.length > MAX_TOPICS)
    throw new OptionError(
      "topics",
      `Cannot use topics: it lists ${topics.length} topics, the limit is ${MAX_TOPICS}; give a regular expression`,
    );
  const names = new Set<string>();
  for (const topic of topics) {
    if (topic instanceof RegExp)
      throw new OptionError("topics", `Cannot use topics: a regular expression must stand alone, as in topics: ${String(topic)}`);
    const name = checkedName(topicName(topic));
    if (names.has(name)) throw new OptionError("topics", `Cannot use topics: it names "${name}" twice`);
    names.add(name);
  }
  return topics;
}

/**
 * In JavaScript an expression may match any part of a name, but the cluster requires it to match the whole name. So it is wrapped in `.*`.
 */
function toWholeNamePattern({ source, ignoreCase }: RegExp): string {
  return `${ignoreCase ? "(?i)" : ""}.*(?:${source}).*`;
}
