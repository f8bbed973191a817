import { CoalescedJob } from "@ottla/host";

/**
 * Lets the tasks that open together share a request to the cluster. Each caller gets the result of a request that began after its call, and
 * has to find its own part in it.
 */
export function sharedCall<Query, Result>(
  call: (queries: readonly Query[]) => Promise<Result>,
): (queries: readonly Query[]) => Promise<Result> {
  const waiting: Query[] = [];
  const job = new CoalescedJob(() => call(waiting.splice(0)));
  return (queries) => {
    waiting.push(...queries);
    return job.run();
  };
}
