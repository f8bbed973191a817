import { errorName, kafka, ProtocolError } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../../connection/cluster.ts";
import type { GroupSettings } from "../settings.ts";
import type { KafkaAttempt } from "../../../kafka/attempt.ts";
import type { ClassicAssignor, OfferedAssignor } from "./assignor.ts";
import { rangeAssignor, roundRobinAssignor } from "./eager-assignors.ts";
import { cooperativeStickyAssignor } from "./sticky-assignor.ts";

/** Kafka 3.7 to 3.9 list version 0 of ConsumerGroupHeartbeat, as a preview that is off by default. */
const RELEASED_VERSION = 1;

/** A member without the option `assignor` offers all, so that it can join the groups of Java, librdkafka and kafkajs. */
const classicAssignors: readonly ClassicAssignor[] = [cooperativeStickyAssignor, rangeAssignor, roundRobinAssignor];

export function offeredAssignors({ assignor, dropIn, stream }: GroupSettings): readonly OfferedAssignor[] {
  if (stream !== null) return [stream.classicAssignor];
  const chosen = classicAssignors.filter(({ name }) => name === assignor);
  return dropIn?.assignors ?? (chosen.length > 0 ? chosen : classicAssignors);
}

/**
 * Unless the options decide, chooses the consumer protocol (KIP-848) if the cluster has it and the group has no members with only the
 * classic one. Kafka would convert such a group under its running members, or refuse, depending on its settings and their assignor.
 * @throws ProtocolError UNSUPPORTED_VERSION if the cluster lacks the protocol that the options ask for
 */
export async function chooseGroupProtocol(cluster: Cluster, settings: GroupSettings, limits: CallLimits): Promise<"classic" | "consumer"> {
  const { group, groupProtocol, assignor } = settings;
  if (groupProtocol === "classic") return "classic";
  const hasConsumerProtocol = cluster.kafka.supports(kafka.apis.consumerGroupHeartbeat, RELEASED_VERSION);
  const found = hasConsumerProtocol ? await cluster.callKafka("ConsumerGroupDescribe", (attempt) => probe(attempt, group), limits) : "off";
  if (groupProtocol === "consumer" && found === "off")
    throw new ProtocolError(
      "UNSUPPORTED_VERSION",
      'groupProtocol: "consumer" needs Kafka 4.0 or later with that protocol enabled; leave the option out, or use "classic"',
    );
  if (groupProtocol === "consumer" || found === "consumer") return "consumer";
  if (assignor === "uniform")
    cluster.warnOnce({ group }, 'assignor: "uniform" has no effect in a group with the classic protocol, which prefers cooperative-sticky');
  return "classic";
}

async function probe(attempt: KafkaAttempt, group: string): Promise<"classic" | "consumer" | "off"> {
  const to = { group };
  const request = { groupIds: [group], includeAuthorizedOperations: false };
  const [described] = (await attempt.request(kafka.apis.consumerGroupDescribe, request, { to })).groups;
  const error = errorName(described?.errorCode ?? 0);
  if (error === "UNSUPPORTED_VERSION") return "off";
  // The topics of the members are checked only in a group that has the consumer protocol.
  if (error === "TOPIC_AUTHORIZATION_FAILED") return "consumer";
  if (error !== "GROUP_ID_NOT_FOUND") {
    attempt.check(described?.errorCode ?? 0, "ConsumerGroupDescribe failed", { message: described?.errorMessage ?? null, from: to });
    return "consumer";
  }
  const [classic] = (await attempt.request(kafka.apis.describeGroups, { groups: [group] }, { to })).groups;
  if (classic === undefined || errorName(classic.errorCode) === "GROUP_ID_NOT_FOUND") return "consumer";
  attempt.check(classic.errorCode, "DescribeGroups failed", { message: classic.errorMessage, from: to });
  return classic.members.length > 0 ? "classic" : "consumer";
}
