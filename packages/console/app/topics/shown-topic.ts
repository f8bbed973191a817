// A name does not identify a topic: somebody may delete it, and create another one with its name, while its page is open.
import { createContext } from "preact";
import { useMemo } from "preact/hooks";
import { callAdminUncached, RequestError } from "../api.ts";

/** Resolves with the id of the topic that the page shows, once the cluster has confirmed that it still exists.
 * @throws Error with a message for the user */
type RequireShownTopic = () => Promise<string>;

export const ShownTopicContext = createContext<RequireShownTopic>(() => Promise.reject(new Error("This page shows no topic")));

/** Remembers which topic has this name when a view of it opens. The result is the value for {@link ShownTopicContext}. */
export function useShownTopic(topic: string, view: string): RequireShownTopic {
  return useMemo(() => {
    // If this lookup fails, the view's own requests have failed too, so the user has seen no topic that a later one could replace.
    const shownId = findTopicId(topic).catch(() => null);
    return async () => {
      const [shown, current] = await Promise.all([shownId, findTopicId(topic)]);
      if (current === null) throw new Error(shown === null ? "This topic does not exist" : "This topic was deleted");
      if (shown !== null && shown !== current)
        throw new Error("This topic was deleted, and another one with its name was created. Reload the page to see the new one");
      return current;
    };
  }, [topic, view]);
}

/** @returns null if there is no such topic */
export async function findTopicId(topic: string): Promise<string | null> {
  try {
    return (await callAdminUncached("describeTopics", [topic]))[0]?.id ?? null;
  } catch (error) {
    if (error instanceof RequestError && error.error === "UNKNOWN_TOPIC_OR_PARTITION") return null;
    throw error;
  }
}
