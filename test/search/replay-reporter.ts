import type { Reporter, TestModule } from "vitest/node";

/** Prints the result of each file as soon as it has ended, because the search may stop a run before its summary. */
export class ReplayReporter implements Reporter {
  readonly #seed: string;

  constructor(seed: string) {
    this.#seed = seed;
  }

  onTestModuleEnd(module: TestModule): void {
    const file = module.relativeModuleId;
    if (module.state() === "passed") console.log(`passed: ${file} in ${Math.round(module.diagnostic().duration / 1000)} s`);
    if (module.state() === "failed") console.log(`replay: npm run suite fresh-cases -- --seed ${this.#seed} --only ${file}`);
  }
}
