import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { run } from "../../packages/cli/src/program.ts";
import { browserPath } from "./browser.ts";
import { Browsing, ShownNode } from "./browsing.test.kit.ts";

test.skipIf(browserPath === null)("a command copied from a secured cluster needs nothing more than the password", async () => {
  await using shown = await ShownNode.start({ "grpc.security.protocol": "SASL_PLAINTEXT", "sasl.initial.users": "ann=pencil" });
  await using browsing = await Browsing.start();
  const page = await browsing.open(shown.url);
  await page.getByLabel("User").fill("ann");
  await page.getByLabel("Password").fill("pencil");
  await page.getByRole("main").getByRole("button", { name: "Log in" }).click();

  const command = `cluster status -b ${shown.node.bootstrap[0]} --user ann`;
  await page.getByText(`npx ottla ${command}`, { exact: true }).waitFor();
  const terminal = { interactive: false, write: async () => {}, error: () => {} };
  expect(await run(command.split(" "), { terminal, signal: new AbortController().signal, env: { OTTLA_PASSWORD: "pencil" } })).toBe(0);
  expect(browsing.problems).toEqual([]);
});

test.skipIf(browserPath === null || process.platform === "win32")(
  "the commands that send a dead letter back and write a record run none of their text",
  async () => {
    await using shown = await ShownNode.start();
    const topic = "-b;echo ran\n$(echo ran)'";
    const body = JSON.stringify({ value: "'; echo ran; '", partition: 0, headers: { "dead-letter.topic": topic } });
    await fetch(`${shown.url}/api/topics/failed/records?format=json`, { method: "POST", body });
    await using browsing = await Browsing.start();
    const page = await browsing.open(`${shown.url}/#/topics/failed/records`);
    await page.locator("ol.records button.row").click();
    await page.getByRole("button", { name: /^Send back to/ }).click();
    const runCommand = async (): Promise<string[]> => {
      const command = await page.locator("dialog .command code").innerText();
      // In place of the program, a function prints its input and its arguments.
      return execFileSync("bash", ["-c", `npx() { cat; printf '\\0%s' "$@"; }\n${command}`], { encoding: "utf8", input: "" }).split("\0");
    };
    const connection = ["-b", shown.node.bootstrap[0]];
    expect(await runCommand()).toEqual(["", "ottla", "topic", "send-back", "failed", "--record", "0/0", ...connection]);
    await page.getByRole("button", { name: "Cancel" }).click();
    await page.getByRole("button", { name: "Write a record" }).click();
    await page.getByRole("dialog").getByRole("textbox", { name: "Value" }).fill(topic);
    await page.locator("dialog .command code", { hasText: "echo ran" }).waitFor();
    const [input = "", ...args] = await runCommand();
    expect(JSON.parse(input)).toEqual({ value: topic });
    expect(args).toEqual(["ottla", "produce", "failed", "--format", "json", ...connection]);
  },
);
