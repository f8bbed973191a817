/** A producer or consumer that uses a topic. */
interface Watcher {
  /** Whether the watcher currently wants the topic to be auto-created if it is missing. */
  readonly shouldCreate: () => boolean;
}

/** The topics whose metadata is kept up to date, because a producer or consumer uses them. */
export class WatchedTopics {
  readonly #topics = new Map<string, Set<Watcher>>();

  get size(): number {
    return this.#topics.size;
  }

  get names(): Iterable<string> {
    return this.#topics.keys();
  }

  has(name: string): boolean {
    return this.#topics.has(name);
  }

  /** With `create`, returns the topics that brokers may auto-create; otherwise all other watched topics. */
  namesToRequest(create: boolean): string[] {
    return [...this.#topics]
      .filter(([, watchers]) => [...watchers].some(({ shouldCreate }) => shouldCreate()) === create)
      .map(([name]) => name);
  }

  /** Watches the topic until the returned function is called. That function returns whether it removed the topic's last watcher. */
  add(name: string, shouldCreate: () => boolean): () => boolean {
    const watchers = this.#topics.get(name) ?? new Set();
    const watcher = { shouldCreate };
    this.#topics.set(name, watchers.add(watcher));
    return () => watchers.delete(watcher) && watchers.size === 0 && this.#topics.delete(name);
  }
}
