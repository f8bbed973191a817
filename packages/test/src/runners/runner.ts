/** The hooks of the test runner that runs this file. */
export interface Runner {
  /** True if nothing shows that this runner is in use, so that its hooks may never run. */
  readonly isGuessed?: boolean;
  beforeAll(run: () => Promise<void>): void;
  /**
   * @param begin gets a function that returns the test's timeout, Infinity if there is none or it is unknown. A test of Mocha may change it
   *   while it runs.
   */
  aroundEach(begin: (limitMs: () => number) => RunningTest): void;
  afterAll(run: () => Promise<void>): void;
}

export interface RunningTest {
  /** The test's body waits for this. */
  readonly started: Promise<unknown>;
  /** The test fails if this rejects. */
  end(): Promise<void>;
}

export type Globals = typeof globalThis & Record<string | symbol, unknown>;

/** The timeout of the hooks. It is longer than a test's, because the machine may be starting many clusters at once. */
export const HOOK_TIMEOUT_MS = 60_000;

/** Waits end earlier than the test, by this fraction of the test's timeout, so that the test fails with their more helpful error. */
export const TIMEOUT_MARGIN = 0.1;

/** Runners use 0 for no timeout. */
export function limitOf(timeoutMs: number | undefined): number {
  return timeoutMs !== undefined && timeoutMs > 0 ? timeoutMs : Infinity;
}
