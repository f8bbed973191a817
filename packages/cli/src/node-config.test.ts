import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { nodeConfig } from "./node-config.ts";

const text = "# für Zürich\nbroker.rack=Zürich\n";

test.each([
  ["UTF-8", Buffer.from(text), "Zürich", []],
  ["UTF-16 with its mark", Buffer.from(`\uFEFF${text}`, "utf16le"), "Zürich", []],
  ["Latin-1", Buffer.from(text, "latin1"), "Zürich", ["is not in UTF-8 and was read as Latin-1: check the value on line 2"]],
  ["Latin-1 in a comment only", Buffer.from("# für\nbroker.rack=a", "latin1"), "a", []],
  [
    "UTF-8 with a stray byte",
    Buffer.concat([Buffer.from("# "), Buffer.from([0xff, 0x0a]), Buffer.from(text)]),
    "ZÃ¼rich",
    ["check the value on line 3"],
  ],
])("a settings file in %s is read, with a warning for values that may be decoded wrongly", async (_, bytes, rack, warnings) => {
  const folder = await mkdtemp(join(tmpdir(), "ottla-settings-"));
  try {
    const file = join(folder, "server.properties");
    await writeFile(file, bytes);
    const { config, warnings: told } = await nodeConfig({}, file, {});
    expect(config.brokerRack).toBe(rack);
    expect(told).toEqual(warnings.map((warning) => expect.stringContaining(warning)));
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
});
