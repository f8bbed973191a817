/** Runs a job for each item, at most `limit` at a time. After an error no job begins, and it is thrown once the others have ended. */
export async function inParallel<Item, Result>(
  items: Iterable<Item>,
  limit: number,
  job: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const waiting = [...items].entries();
  const results: Result[] = [];
  const errors: unknown[] = [];
  const work = async (): Promise<void> => {
    for (const [at, item] of waiting) {
      if (errors.length > 0) return;
      results[at] = await job(item);
    }
  };
  await Promise.all(Array.from({ length: limit }, () => work().catch((error: unknown) => errors.push(error))));
  if (errors.length > 0) throw errors[0];
  return results;
}
