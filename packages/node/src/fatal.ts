/** Signals the first error that the node cannot survive. */
export class FatalSignal {
  readonly #first: Promise<Error>;
  #raise: (error: Error) => void = () => {};

  constructor() {
    this.#first = new Promise((resolve) => (this.#raise = resolve));
  }

  readonly raise = (error: Error): void => this.#raise(error);

  onRaise(react: (error: Error) => void): void {
    void this.#first.then(react);
  }

  /** Settles like `work`, unless a fatal error is raised first: then it rejects with that error. */
  race<T>(work: Promise<T>): Promise<T> {
    return Promise.race([
      work,
      this.#first.then((error): never => {
        throw error;
      }),
    ]);
  }
}
