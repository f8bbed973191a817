import { type GroupVerdict, limitToVisibleTopics } from "@ottla/protocol";
import { useSight } from "../sight.ts";

/** A group's verdict as it holds for this user, from whom some of the group's topics may be hidden. */
export function useSeenVerdict(verdict: GroupVerdict): GroupVerdict {
  const extent = useSight()?.topic.extent ?? "all";
  return extent === "all" ? verdict : limitToVisibleTopics(verdict);
}
