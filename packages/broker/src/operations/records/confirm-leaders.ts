// A leader that was frozen or cut off may have been replaced without knowing it. Its records are still right, but the end of its log is
// not: a reader that stops there misses acknowledged records. So a leader confirms that it still leads before it reports an end.
import { delay, NetworkError, pushTo } from "@ottla/host";
import { pb, ProtocolError, services, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import type { Leader } from "../../partition/leader/leader.ts";
import type { Components } from "../components.ts";

/** Long enough for the controllers to elect a leader, because some clients do not retry. */
const CONFIRM_WAIT_MS = 2_500;
/** How long a nearby follower may stay silent. */
const FOLLOWER_TIMEOUT_MS = 500;
const RETRY_MS = 100;

type Needs = Components<"askBroker" | "clock" | "controllerLink" | "image">;

/** Returns those of the leaders that certainly had no successor at the time of the call.
 * @throws the signal's reason */
export async function confirmLeaders(components: Needs, leaders: Iterable<Leader>, signal: AbortSignal): Promise<Set<Leader>> {
  const { clock, controllerLink, image } = components;
  const untilMs = clock.monotonicMs() + controllerLink.withRoundTrips(CONFIRM_WAIT_MS);
  const isInImage = ({ replica, epoch }: Leader): boolean => image.topic(replica.topicId)?.partitions[replica.index]?.leaderEpoch === epoch;
  let open = [...leaders];
  const confirmed = new Set(open.filter(({ inSync }) => inSync.otherCandidates.length === 0));
  for (let attempt = 0; ; attempt++) {
    open = open.filter((leader) => !confirmed.has(leader) && isInImage(leader) && !leader.mayBeDeposed);
    if (open.length === 0 || clock.monotonicMs() >= untilMs) return confirmed;
    if (attempt > 0) await delay(clock, RETRY_MS, signal);
    const isImageCurrent = !controllerLink.contact.lost && (await controllerLink.waitUntilCaughtUp());
    for (const leader of isImageCurrent ? open : await confirmedByFollowers(components, open, signal))
      if (isInImage(leader)) confirmed.add(leader);
  }
}

/** Keeps partitions readable without controllers: a leader has no successor if no replica that could be elected knows a later epoch. */
async function confirmedByFollowers(components: Needs, leaders: readonly Leader[], signal: AbortSignal): Promise<Set<Leader>> {
  const byFollower = new Map<number, Leader[]>();
  for (const leader of leaders) for (const nodeId of leader.inSync.otherCandidates) pushTo(byFollower, nodeId, leader);
  const confirmed = new Set(leaders);
  await Promise.all(
    Array.from(byFollower, async ([nodeId, followed]) => {
      const described = await describeTopicsAt(components, nodeId, followed, signal);
      const topics = new Map(described.map((topic) => [uuidFromBytes(topic.topicId), topic]));
      for (const leader of followed) {
        const known = topics.get(leader.replica.topicId)?.partitions[leader.replica.index];
        if (known?.leaderEpoch !== leader.epoch) confirmed.delete(leader);
      }
    }),
  );
  return confirmed;
}

/** What another broker knows of the leaders' topics; nothing if it does not answer. */
async function describeTopicsAt(
  { askBroker, controllerLink }: Needs,
  nodeId: number,
  leaders: readonly Leader[],
  signal: AbortSignal,
): Promise<readonly pb.TopicMetadata[]> {
  const topicIds = Array.from(new Set(leaders.map(({ replica }) => replica.topicId)), (id) => uuidToBytes(id));
  const call = { case: "metadata", value: pb.MetadataCall.create({ topicIds }) } as const;
  const timeoutMs = controllerLink.withRoundTrips(FOLLOWER_TIMEOUT_MS);
  const request = pb.CallRequest.encode({ correlationId: 1, timeoutMs, call });
  try {
    const { answer } = pb.CallResponse.decode(await askBroker(nodeId, services.call, [request], signal, timeoutMs));
    return answer.case === "metadata" ? answer.value.topics : [];
  } catch (error) {
    if (signal.aborted || error instanceof NetworkError || error instanceof ProtocolError) return [];
    throw error;
  }
}
