import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";

test.each([
  ["warns under a runner whose hooks it does not know", "await send(); await send();", 1],
  ["does not warn in a hook of node:test", 'import { before, test } from "node:test"; before(send); test("sends", send);', 0],
])("useCluster %s", async (_, tests, warnings) => {
  const script = `
    import { useCluster } from "@ottla/test";
    const cluster = useCluster({ topics: ["orders"] });
    const send = () => cluster.send("orders", { value: "tea" }, { timeoutMs: 60_000 });
    ${tests}`;
  const args = ["--import=tsx", "--conditions=ottla-source", "--input-type=module", "--eval", script];
  const { stderr } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname });
  expect(stderr.match(/OTTLA_UNKNOWN_RUNNER.*startCluster/g) ?? []).toHaveLength(warnings);
});
