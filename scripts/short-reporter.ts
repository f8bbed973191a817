import { DefaultReporter, type TestCase, type TestModule, type TestModuleState } from "vitest/node";

/** Prints the failures and the totals, and on a terminal the progress. Of a test that passes it prints nothing, not even its output. */
export class ShortReporter extends DefaultReporter {
  constructor() {
    super({ silent: "passed-only" });
  }

  protected override printTestModule(module: TestModule): void {
    if (module.state() === "failed") super.printTestModule(module);
  }

  protected override printTestCase(moduleState: TestModuleState, test: TestCase): void {
    if (test.result().state === "failed") super.printTestCase(moduleState, test);
  }

  override onTestRunEnd(...end: Parameters<DefaultReporter["onTestRunEnd"]>): void {
    super.onTestRunEnd(...end);
    const skipped = end[0].flatMap((module) => [...module.children.allTests("skipped")]);
    const slow = skipped.filter((test) => isLeftOut(test) && test.tags.includes("slow"));
    if (slow.length > 0) this.log(`${slow.length} of the skipped tests are tagged as slow. .ci/run runs them, and the tests below test/.`);
  }
}

/** Whether the test belongs to the other of the two runs that the tag "slow" makes of a file. Vitest counts it as skipped. */
export function isLeftOut(test: TestCase): boolean {
  return test.project.globalConfig.tagsFilter?.includes(test.tags.includes("slow") ? "!slow" : "slow") ?? false;
}
