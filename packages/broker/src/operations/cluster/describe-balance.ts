import { delay } from "@ottla/host";
import { LEVEL_WITH_RELIEF, previewBalance } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { relay } from "../relay.ts";

/** The most planned moves in one answer. The limit keeps the answer within a few megabytes. */
const MAX_LISTED_MOVES = 50_000;

/** Gets the progress from the controllers. The broker plans a dry run itself, because that would block the controllers' other decisions. */
export async function describeBalance(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  call: pb.DescribeBalanceCall,
): Promise<pb.DescribeBalanceAnswer> {
  const answer = await relay(components, context, "describeBalance", call);
  if (!call.plan) return answer;
  const { clock, image } = components;
  const { disks } = image.metadataVersion < LEVEL_WITH_RELIEF ? { disks: [] } : await relay(components, context, "describeDisks", {});
  const byBroker = new Map(disks.flatMap(({ nodeId, use }) => (use ? [[nodeId, use] as const] : [])));
  const planning = previewBalance([...image.brokers.values()], image.topics(), byBroker);
  let slice = planning.next();
  for (; !slice.done; slice = planning.next()) await delay(clock, 1, context.signal);
  const planned = slice.value.slice(0, MAX_LISTED_MOVES).map(({ partition: { record }, from, to }) => ({
    topicId: record.topicId,
    partition: record.partition,
    from: [...from],
    to: [...to],
  }));
  return { ...answer, moves: [...answer.moves, ...planned] };
}
