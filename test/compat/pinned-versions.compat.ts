import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { nodesUnderTest } from "./rig/nodes.ts";
import { runTool } from "./rig/run-tool.ts";
import { python, whyNot } from "./rig/tools.ts";

/** With a fixed `api_version`, kafka-python may send what that release of Kafka supports, although the broker does not list it. */
const releases = ["2.1", "2.4", "2.8", "3.0", "3.3", "3.6", "3.7", "3.8", "3.9", "4.0", "4.1", "4.2", "4.3"];
const script = fileURLToPath(new URL("clients/pinned-versions.py", import.meta.url));
const under = nodesUnderTest(1);

test.skipIf((under.whyNot ?? whyNot.python()) !== null)(
  "kafka-python with a fixed api_version writes a record, reads it in a group and commits its offset",
  async () => {
    await using nodes = await under.start();
    const printed = await runTool([python.program, script, nodes.bootstrap, ...releases]);
    expect(printed.trim().split("\n").toSorted()).toEqual(releases.map((release) => `${release} record 1`));
  },
);
