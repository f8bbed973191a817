// npm run suite compat -- [--kafka VERSION | --against HOST:PORT[,…] [--pids NODE=PID,…]] [--members | --exactly-once | --share-groups |
// --schemas | --pipelines] [--only FILE,…] [-t NAME] | --document | --install [--by maven|pip|npm|go]
// Every client of the matrix against Ottla, a release of Apache Kafka that it starts, or the cluster named;
// one cell by its name in docs/internals/tested-features.md, which --document writes.
// --members: instead, groups of each client whose members and brokers are killed. --exactly-once: instead, programs that
// read, compute and write: Kafka Streams, Connect and some on other clients. --share-groups: instead, share consumers and their tools.
// --schemas: instead, the clients of schema registries against Ottla's. --pipelines: instead, Flink and Debezium.
// --install only brings the clients, with those of each part that is named; the others do that too. --by: those of one installer.
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { fetchKafka } from "../rigs/kafka/jars.ts";
import { install, INSTALLERS } from "./rig/install.ts";

const { values } = parseArgs({
  options: {
    kafka: { type: "string" },
    against: { type: "string" },
    pids: { type: "string" },
    members: { type: "boolean", default: false },
    "exactly-once": { type: "boolean", default: false },
    "share-groups": { type: "boolean", default: false },
    schemas: { type: "boolean", default: false },
    pipelines: { type: "boolean", default: false },
    "test-name": { type: "string", short: "t" },
    only: { type: "string" },
    document: { type: "boolean", default: false },
    by: { type: "string" },
    install: { type: "boolean", default: false },
  },
});
if (values.document) {
  // It loads every client and feature, which the other options do not need.
  const { document, testedFeatures } = await import("./document.ts");
  writeFileSync(new URL("../../docs/reference/compatibility.md", import.meta.url), document());
  writeFileSync(new URL("../../docs/internals/tested-features.md", import.meta.url), testedFeatures());
} else process.exitCode = run();

function run(): number {
  const parts = (["members", "exactly-once", "share-groups", "schemas", "pipelines"] as const).filter((name) => values[name]);
  const installers = INSTALLERS.filter((name) => values.by === undefined || values.by === name);
  if (installers.length === 0) throw new Error(`--by ${values.by}: choose from ${INSTALLERS.join(", ")}`);
  install((line) => console.log(line), parts, installers);
  if (values.install) return 0;
  const [part] = parts;
  const pattern = values["test-name"] === undefined ? [] : ["-t", values["test-name"].replaceAll(/[.*+?^${}()|[\]\\]/g, "\\$&")];
  const files = values.only?.split(",").map((name) => `/${name}.compat.ts`) ?? [];
  const { status } = spawnSync("npx", ["vitest", "run", "--config", "test/compat/vitest.config.ts", ...pattern, ...files], {
    stdio: "inherit",
    env: {
      ...process.env,
      ...(part === undefined ? {} : { COMPAT_PART: part }),
      ...(values.kafka === undefined ? {} : { COMPAT_KAFKA: fetchKafka(values.kafka) }),
      ...(values.against === undefined ? {} : { COMPAT_AGAINST: values.against }),
      ...(values.pids === undefined ? {} : { COMPAT_PIDS: values.pids }),
    },
  });
  return status ?? 1;
}
