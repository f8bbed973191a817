import type { Cluster } from "../connection/cluster.ts";
import type { SendOptions } from "./api.ts";

/** Options of other job queues that `send` does not have, and what to use in their place. */
const alternatives = {
  delay:
    "the job is delivered immediately. To delay it on an Ottla cluster, set deliverAt in the record: { value, deliverAt: Date.now() + 60_000 }",
  priority: "a topic has no priorities. Use a topic for each priority, with its own workers",
  jobId:
    "a second job with the same id is stored too. Put the id into the record's key or a header, and let the worker skip ids that it has finished",
} as const;

type QueueOptions = { readonly [Name in keyof typeof alternatives | "deliverAt"]?: unknown };

/** Warns, once for each client and option, if a record or the options of its `send` call have an option that would be ignored. */
export function warnOfQueueOptions(cluster: Cluster, record: object, options: SendOptions & QueueOptions): void {
  if (hasQueueOption(record)) warnOfEach(cluster, record);
  if (hasQueueOption(options)) warnOfEach(cluster, options);
  if (options.deliverAt !== undefined)
    cluster.warnOnce({ option: "deliverAt" }, "send ignores deliverAt in its options: set it in the record, as in { value, deliverAt }");
}

/** Runs for every record, so it reads the properties by name, which is much faster than a loop over the names. */
function hasQueueOption({ delay, priority, jobId }: QueueOptions): boolean {
  return delay !== undefined || priority !== undefined || jobId !== undefined;
}

function warnOfEach(cluster: Cluster, given: object): void {
  for (const [option, alternative] of Object.entries(alternatives))
    if (Reflect.get(given, option) !== undefined) cluster.warnOnce({ option }, `send ignores ${option}: ${alternative}`);
}
