// `ottla console` on three brokers that require SCRAM. The schemas are in the registry of an Ottla node.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { Ottla } from "@ottla/client";
import { afterAll, describe, vi } from "vitest";
import { stockShop } from "../../scripts/screenshots/shop.ts";
import { command } from "../rigs/node-process.ts";
import { browserPath } from "../console/browser.ts";
import { ShownNode } from "../console/browsing.test.kit.ts";
import { testEverydayWork } from "../console/shop.test.kit.ts";
import { bootstrap, isLong, uniqueName } from "./rig/cluster.ts";

const scramBootstrap = process.env["ANY_KAFKA_SCRAM"] ?? "";

describe.skipIf(browserPath === null || scramBootstrap === "")(
  "the console on Kafka (skipped without Chromium, or brokers of Apache Kafka that the suite has started)",
  () => {
    const cleanUps: (() => PromiseLike<unknown>)[] = [];
    afterAll(async () => {
      for (const cleanUp of cleanUps.toReversed()) await cleanUp();
    });

    testEverydayWork(async () => {
      const registry = await ShownNode.start();
      cleanUps.push(() => registry[Symbol.asyncDispose]());
      const schemaRegistry = `${registry.url}/registry`;
      const login = { user: uniqueName("ann"), password: "a long enough password" };
      // The command also sends the cluster's login to a /registry on a broker's host.
      for (const cluster of [bootstrap, registry.node.bootstrap]) {
        await using ottla = new Ottla({ bootstrap: cluster, logger: false });
        await ottla.admin().setPasswords([{ name: login.user, password: login.password }]);
      }
      const shop = await stockShop({ bootstrap, schemaRegistry }, isLong ? 1_000_000 : 20_000, `${uniqueName("shop")}.`);
      // Each broker learns of the user in its own time.
      for (const address of scramBootstrap.split(",")) {
        const logIn = async (): Promise<void> => {
          await using client = new Ottla({ bootstrap: address, protocol: "kafka", ...login, logger: false });
          await client.admin().listTopics();
        };
        await vi.waitFor(logIn, { timeout: 60_000, interval: 200 });
      }

      const flags = ["-b", scramBootstrap, "--user", login.user, "--registry", schemaRegistry, "--allow-writes", "--json"];
      const child = spawn(process.execPath, [command, "console", ...flags], {
        stdio: ["ignore", "pipe", "inherit"],
        env: { ...process.env, OTTLA_PASSWORD: login.password },
      });
      const exited = once(child, "exit");
      cleanUps.push(() => {
        child.kill();
        return exited;
      });
      for await (const line of createInterface(child.stdout)) return { shop, url: (JSON.parse(line) as { url: string }).url };
      throw new Error("ottla console ended before it printed its URL");
    });
  },
);
