/** Runs `job` for each item, at most `limit` at a time. After a failure it starts no more, and throws once the running ones have ended. */
export async function forEachConcurrently<T>(items: Iterable<T>, limit: number, job: (item: T) => Promise<void>): Promise<void> {
  const iterator = items[Symbol.iterator]();
  const failures: unknown[] = [];
  const work = async (): Promise<void> => {
    for (let next = iterator.next(); next.done !== true && failures.length === 0; next = iterator.next())
      await job(next.value).catch((error: unknown) => failures.push(error));
  };
  await Promise.all(Array.from({ length: limit }, work));
  if (failures.length > 0) throw failures[0];
}
