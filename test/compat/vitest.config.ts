import { defineConfig } from "vitest/config";
import { CiReporter } from "../../scripts/ci-reporter.ts";

const reports = process.env["CI_REPORTS"];
const part = process.env["COMPAT_PART"];

/** Foreign clients have a command of their own (main.ts): `npm test` needs neither them nor a network. */
export default defineConfig({
  resolve: { conditions: ["ottla-source"] },
  ssr: { resolve: { conditions: ["ottla-source"] } },
  oxc: { target: "node26" },
  test: {
    // What takes minutes has a folder of its own: main.ts says when.
    include: [`test/compat/${part === undefined ? "" : `${part}/`}*.compat.ts`],
    hookTimeout: 60_000,
    testTimeout: 100_000,
    // One for each cluster: most of the time the tests wait for clients. Kafka Streams, Connect and Flink do not wait, and Kafka's
    // ports are fixed.
    maxWorkers: part === "exactly-once" || part === "pipelines" || process.env["COMPAT_KAFKA"] !== undefined ? 1 : 2,
    reporters: reports === undefined ? ["verbose"] : ["verbose", new CiReporter(reports)],
  },
});
