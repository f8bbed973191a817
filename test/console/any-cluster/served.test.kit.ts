// The tests in this folder run twice: on the console of a node, and, in the suite any-kafka, on `ottla console` before Apache Kafka.
import { randomBytes } from "node:crypto";
import { Ottla } from "@ottla/client";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect } from "vitest";
import { browserPath } from "../browser.ts";
import { Browsing, ShownNode } from "../browsing.test.kit.ts";
import { runConsole } from "../console-command.test.kit.ts";

const kafkaBootstrap = process.env["ANY_KAFKA"];

/** Whether the cluster is Apache Kafka. Other tests use it at the same time. */
export const isKafka: boolean = kafkaBootstrap !== undefined;

/** A console that may change its cluster. The fields are set once the tests run. */
export interface Served {
  /** Ends with a slash. */
  url: string;
  bootstrap: string;
  ottla: Ottla;
  browsing: Browsing;
  /** Opens a tab, which is closed after the test.
   * @param route such as `topics/orders` */
  open(route: string): Promise<Page>;
}

/** A name for a topic, group or transactional id that no other test uses. */
export function uniqueName(prefix: string): string {
  return `${prefix}-${randomBytes(4).toString("hex")}`;
}

/** Like `describe`, with a console and a browser. A test fails if a script of its pages throws. */
export function describeConsole(title: string, defineTests: (served: Served) => void): void {
  describe.skipIf(browserPath === null)(`${title} (needs Chromium)`, { timeout: 240_000 }, () => {
    const resources = new AsyncDisposableStack();
    const served = { open: (route) => served.browsing.open(`${served.url}#/${route}`) } as Served;

    beforeAll(async () => {
      if (kafkaBootstrap === undefined) {
        const { url, node } = resources.use(await ShownNode.start());
        Object.assign(served, { url: `${url}/`, bootstrap: node.bootstrap });
      } else {
        const { url } = resources.use(await runConsole(["-b", kafkaBootstrap, "--allow-writes"], {}));
        Object.assign(served, { url, bootstrap: kafkaBootstrap });
      }
      served.browsing = resources.use(await Browsing.start());
      served.ottla = resources.use(new Ottla({ bootstrap: served.bootstrap, logger: false }));
    }, 120_000);
    afterEach(async () => {
      for (const page of served.browsing.context.pages()) await page.close();
      expect(served.browsing.problems.splice(0)).toEqual([]);
    });
    afterAll(() => resources.disposeAsync());

    defineTests(served);
  });
}
