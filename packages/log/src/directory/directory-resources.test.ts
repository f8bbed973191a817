import { expect, test } from "vitest";
import { batchOf, Rig, settings } from "../rig.test.kit.ts";

test.each([
  { processFilesLimit: undefined, expected: 1000 },
  { processFilesLimit: 1024, expected: 512 },
  { processFilesLimit: 4096, expected: 1024 },
  { processFilesLimit: 65_536, expected: 4000 },
])(
  "by default, $expected segments stay open if the process may open $processFilesLimit files",
  { tags: "slow" },
  async ({ processFilesLimit, expected }) => {
    const rig = new Rig(1, { maxOpenFiles: -1, processFilesLimit });
    const open = new Set<string>();
    rig.disk.fault = (operation, path) => {
      if (operation === "open" && path.endsWith(".log")) open.add(path);
      if (operation === "close") open.delete(path);
    };
    const directory = await rig.open();
    for (let at = 0; at <= expected; at++) {
      const log = await rig.run(directory.openLog(`t-${at}`, { ...settings, flush: { kind: "os" } }, () => {}));
      log.append(batchOf("a"), 0);
      await rig.run(log.whenWritten(1));
    }
    expect(open.size).toBe(expected);
  },
);
