import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { nodeConfig } from "./node-config.ts";

const text = "# für Zürich\nbroker.rack=Zürich\n";

async function rackIn(bytes: Buffer): Promise<unknown> {
  await using folder = await mkdtempDisposable(join(tmpdir(), "ottla-settings-"));
  const file = join(folder.path, "server.properties");
  await writeFile(file, bytes);
  return (await nodeConfig({}, file, {})).config.brokerRack;
}

test.each([
  ["UTF-8", Buffer.from(text)],
  ["UTF-16 with its mark", Buffer.from(`\uFEFF${text}`, "utf16le")],
  ["UTF-8 with a comment in Latin-1", Buffer.concat([Buffer.from("# für\n", "latin1"), Buffer.from(text)])],
])("a settings file in %s is read", async (_, bytes) => {
  expect(await rackIn(bytes)).toBe("Zürich");
});

test.each([
  ["Latin-1", Buffer.from(text, "latin1")],
  ["UTF-16 without its mark", Buffer.from(text, "utf16le")],
])("a setting in %s is rejected with its line", async (_, bytes) => {
  await expect(rackIn(bytes)).rejects.toThrow("server.properties: line 2 is not text in UTF-8; save the file as UTF-8");
});
