/** Runs one job at a time, for an owner that does not wait for it. */
export class BackgroundJob {
  #running: AbortController | null = null;

  get isRunning(): boolean {
    return this.#running !== null;
  }

  /** Does nothing while another job runs.
   * @param onFailed not called for a job that was stopped */
  start(job: (signal: AbortSignal) => Promise<void>, onFailed: (error: unknown) => void): void {
    if (this.#running !== null) return;
    const running = new AbortController();
    this.#running = running;
    void job(running.signal)
      .catch((error: unknown) => (running.signal.aborted ? undefined : onFailed(error)))
      .finally(() => (this.#running = null));
  }

  stop(): void {
    this.#running?.abort(new DOMException("The job was stopped", "AbortError"));
  }
}
