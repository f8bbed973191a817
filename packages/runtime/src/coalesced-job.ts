/** Runs a job for many callers. Only one run is active at a time, and all calls during a run share the next one. */
export class CoalescedJob<T> {
  readonly #job: () => Promise<T>;
  #running: Promise<T> | null = null;
  #next: Promise<T> | null = null;

  constructor(job: () => Promise<T>) {
    this.#job = job;
  }

  /** The result of a run that begins after this call. */
  run(): Promise<T> {
    if (this.#next !== null) return this.#next;
    if (this.#running === null) return this.#start();
    const start = (): Promise<T> => this.#start();
    this.#next = this.#running.then(start, start);
    return this.#next;
  }

  #start(): Promise<T> {
    this.#next = null;
    const running = this.#job().finally(() => {
      if (this.#running === running) this.#running = null;
    });
    this.#running = running;
    return running;
  }
}
