import { flags } from "./java.ts";
import { createTopics, type Setup } from "./judge.ts";

const FEATURES = ["offsets-for-times", "cluster-id", "create-topics", "describe-acls", "describe-configs", "idempotent-producer"];

/**
 * ClientCompatibilityTest, with every feature expected. It needs all nodes, and allows itself ten seconds in all, so it runs alone on the
 * cluster that has been through the faults.
 */
export async function checkCompatibility({ name, java, bootstrap, ottla }: Setup): Promise<string> {
  await createTopics(ottla, [name], 1);
  let hasPassed = false;
  const test = java.start({
    name: "test",
    main: ["tools", "ClientCompatibilityTest"],
    args: flags({
      "bootstrap-server": bootstrap,
      topic: name,
      "num-cluster-nodes": 3,
      "expect-record-too-large-exception": false,
      ...Object.fromEntries(FEATURES.map((feature) => [`${feature}-supported`, true])),
    }),
    onExit: "done",
    onLine: (line) => (hasPassed ||= line === "SUCCESS."),
  });
  await java.until("ClientCompatibilityTest to end", () => test.isDone);
  if (!hasPassed) throw new Error("ClientCompatibilityTest printed no verdict");
  return "SUCCESS, after the faults";
}
