import { createRequire } from "node:module";

/** The hooks of the test runner that runs this file. */
export interface Runner {
  beforeAll(run: () => Promise<void>): void;
  /** @param run gets a function that returns the time that the test may take, in milliseconds. A test of Mocha may change it while it runs. */
  beforeEach(run: (limitMs: () => number) => Promise<void>): void;
  afterAll(run: () => Promise<void>): void;
}

/** The timeout of the hook that starts a cluster. It is longer than a test's, because the machine may be starting many clusters at once. */
const START_TIMEOUT_MS = 60_000;
/** The limit on waits in a test whose timeout is unknown or infinite. */
const FALLBACK_LIMIT_MS = 10_000;
const JEST_DEFAULT_TIMEOUT_MS = 5000;

type Hook<Context = void> = (run: (context: Context) => Promise<void>, timeoutMs?: number) => void;
type Globals = typeof globalThis & Record<string | symbol, unknown>;

/** Detects the test runner from its globals. */
export function findRunner(): Runner {
  const globals = globalThis as Globals;
  // Vitest puts its API here for in-source tests. Importing it instead would need a top-level await.
  const vitest = globals["__vitest_index__"] as VitestHooks | undefined;
  if (vitest !== undefined) return ofVitest(vitest);
  if (typeof globals["beforeAll"] === "function") return ofJest(globals as unknown as JestHooks);
  if (typeof globals["before"] === "function") return ofMocha(globals as unknown as MochaHooks);
  return ofNode(createRequire(import.meta.url)("node:test") as NodeHooks);
}

interface VitestHooks {
  beforeAll: Hook;
  beforeEach: Hook<{ task: { timeout: number } }>;
  afterAll: Hook;
}

function ofVitest({ beforeAll, beforeEach, afterAll }: VitestHooks): Runner {
  return {
    beforeAll: (run) => beforeAll(run, START_TIMEOUT_MS),
    beforeEach: (run) => beforeEach(({ task }) => run(() => finiteTimeoutMs(task.timeout))),
    afterAll: (run) => afterAll(run),
  };
}

interface JestHooks {
  beforeAll: Hook;
  beforeEach: Hook;
  afterAll: Hook;
}

interface JestState {
  readonly testTimeout?: number;
  readonly currentlyRunningTest?: { readonly timeout?: number };
}

function ofJest({ beforeAll, beforeEach, afterAll }: JestHooks): Runner {
  return {
    beforeAll: (run) => beforeAll(run, START_TIMEOUT_MS),
    beforeEach: (run) =>
      beforeEach(() => {
        const limitMs = finiteTimeoutMs(jestLimitMs());
        return run(() => limitMs);
      }),
    afterAll: (run) => afterAll(run),
  };
}

/** The timeout of the running test, from the state that Jest keeps in the global object. */
function jestLimitMs(): number {
  const name = Object.getOwnPropertySymbols(globalThis).find(({ description }) => description === "JEST_STATE_SYMBOL");
  const { testTimeout, currentlyRunningTest } = (name === undefined ? {} : (globalThis as Globals)[name]) as JestState;
  return currentlyRunningTest?.timeout ?? testTimeout ?? JEST_DEFAULT_TIMEOUT_MS;
}

interface MochaContext {
  timeout(ms: number): void;
  readonly currentTest?: { timeout(): number };
}

interface MochaHooks {
  before(run: (this: MochaContext) => Promise<void>): void;
  beforeEach(run: (this: MochaContext) => Promise<void>): void;
  after(run: (this: MochaContext) => Promise<void>): void;
}

function ofMocha({ before, beforeEach, after }: MochaHooks): Runner {
  return {
    beforeAll: (run) =>
      before(function () {
        this.timeout(START_TIMEOUT_MS);
        return run();
      }),
    beforeEach: (run) =>
      beforeEach(function () {
        const test = this.currentTest;
        return run(() => finiteTimeoutMs(test?.timeout() ?? 0));
      }),
    afterAll: (run) => after(run),
  };
}

interface NodeHooks {
  before(run: () => Promise<void>): void;
  beforeEach(run: () => Promise<void>): void;
  after(run: () => Promise<void>): void;
}

function ofNode({ before, beforeEach, after }: NodeHooks): Runner {
  return { beforeAll: before, beforeEach: (run) => beforeEach(() => run(() => FALLBACK_LIMIT_MS)), afterAll: after };
}

/** Replaces 0 and Infinity, which runners use for no timeout, with the fallback limit. */
function finiteTimeoutMs(ms: number): number {
  return ms > 0 && Number.isFinite(ms) ? ms : FALLBACK_LIMIT_MS;
}
