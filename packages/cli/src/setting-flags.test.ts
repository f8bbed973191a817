import { expect, test } from "vitest";
import { parseSettingFlags } from "./setting-flags.ts";

test("dashes and dots, a space and an equals sign all name the same setting", () => {
  expect(parseSettingFlags(["--data-dir", "./d", "--log.segment.bytes=1024", "--auto-create-topics-enable", "--node-id=-1"])).toEqual({
    "data.dir": "./d",
    "log.segment.bytes": "1024",
    "auto.create.topics.enable": "true",
    "node.id": "-1",
  });
});

test("a negative value after a space is a value, not a flag", () => {
  expect(parseSettingFlags(["--log-retention-ms", "-1"])).toEqual({ "log.retention.ms": "-1" });
});

test("a word that is not a flag, and a flag that is given twice, are refused by name", () => {
  expect(() => parseSettingFlags(["data"])).toThrow('"data" is not a setting');
  expect(() => parseSettingFlags(["--node-id", "1", "--node.id", "2"])).toThrow("--node.id is given twice");
});

test("a flag without a value is rejected if its setting is not a boolean, also when another flag follows", () => {
  expect(() => parseSettingFlags(["--data-dir"])).toThrow("--data-dir has no value; expected a non-empty string");
  expect(() => parseSettingFlags(["--log.segment.bytes", "--auto-create-topics-enable", "false"])).toThrow(
    "--log.segment.bytes has no value",
  );
  expect(parseSettingFlags(["--log-segmnt-bytes"])).toEqual({ "log.segmnt.bytes": "true" });
});
