// Limits on what a request names. Every operation passes through them, whichever listener it came from.

import { limits, pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";

/** Counts the items in the lists of a request, without those of nested lists.
 * @throws ProtocolError MESSAGE_TOO_LARGE if there are too many */
export function countNamedItems(request: unknown): number {
  let count = 0;
  if (Array.isArray(request)) count = request.length;
  else if (typeof request === "object" && request !== null)
    for (const field of Object.values(request)) if (Array.isArray(field)) count += field.length;
  requireAtMost(limits.namedItems, count, "items");
  return count;
}

/**
 * Bounds the items of all large calls in progress. A limit for each call is not enough, because its response takes far more memory than its
 * request.
 */
export class LargeCalls {
  #items = 0;

  /** @throws ProtocolError REQUEST_TIMED_OUT, which every client retries, if other large calls leave no room */
  run<Answer>(count: number, answer: () => Answer): Answer {
    if (count <= limits.largeCallItems) return answer();
    if (this.#items + count > limits.largeCallsTotalItems)
      throw new ProtocolError(
        "REQUEST_TIMED_OUT",
        `The request names ${count} items, and the broker works on at most ${limits.largeCallsTotalItems} items of large requests at a time; try again, or send smaller requests`,
      );
    const answered = answer();
    if (answered instanceof Promise) {
      this.#items += count;
      const release = (): void => void (this.#items -= count);
      answered.then(release, release);
    }
    return answered;
  }
}

/** @throws ProtocolError MESSAGE_TOO_LARGE */
export function limitCreatedTopics({ topics }: pb.CreateTopicsCall): void {
  requireAtMost(limits.createdTopics, topics.length, "topics to create");
}

/** @throws ProtocolError MESSAGE_TOO_LARGE, INVALID_REQUEST */
export function limitDescribedResources({ resources }: pb.DescribeConfigsCall): void {
  const groups = resources.filter(({ type }) => type === pb.ResourceType.RESOURCE_GROUP);
  requireAtMost(limits.describedGroups, groups.length, "groups to describe");
  limitRepeats(resources, ({ type, name }) => `${type} ${name}`);
}

/** @throws ProtocolError INVALID_REQUEST */
export function limitRepeatedPartitions({ partitions }: { readonly partitions: readonly pb.TopicPartition[] }): void {
  limitRepeats(partitions, ({ topicId, partition }) => `${uuidFromBytes(topicId)} ${partition}`);
}

/**
 * The response has an entry for each item, in their order, so repeats cannot be dropped. Many of them would turn a small request into a
 * huge response.
 */
function limitRepeats<T>(items: readonly T[], keyOf: (item: T) => string): void {
  if (items.length <= limits.repeatedItems) return;
  const repeats = items.length - new Set(items.map(keyOf)).size;
  if (repeats > limits.repeatedItems)
    throw new ProtocolError(
      "INVALID_REQUEST",
      `${repeats} items of the request repeat an earlier one; at most ${limits.repeatedItems} may. Name each item once`,
    );
}

/** Not INVALID_REQUEST, which clients of release 0.1.0 take as the sign of a broker that does not know the call. */
function requireAtMost(max: number, count: number, what: string): void {
  if (count > max)
    throw new ProtocolError(
      "MESSAGE_TOO_LARGE",
      `The request names ${count} ${what}; at most ${max} are allowed. Split it into several requests`,
    );
}
