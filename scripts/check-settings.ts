// Every setting has an effect: something outside the schema reads it. Otherwise the reference would describe an option that does nothing.
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { isMirrorSetting } from "@ottla/protocol";
import { clusterSettingRows, groupSettingReference, nodeSettingRows, topicSettingRows } from "@ottla/settings";

const packages = fileURLToPath(new URL("../packages", import.meta.url));
const schema = path.join("settings", "src");
/** The files that derive values from the node's settings: the settings of a topic, a group and a listener, and the limits of groups. */
const inheritance = ["topic-settings.ts", "group-config.ts", "group-limits.ts", "per-listener.ts"].map((file) => path.join(schema, file));

/**
 * Settings that accept a single form, so that a configuration made for Kafka that asks for another one is refused. Nothing else reads them.
 */
const checkedOnly = new Set(["process.roles", "ssl.truststore.type"]);

const sources = readdirSync(packages, { recursive: true, encoding: "utf8" }).filter(
  (file) => /^[^/\\]+[/\\]src[/\\].*\.ts$/.test(file) && !/\.test([.-]kit)?\.ts$/.test(file) && !file.startsWith(schema),
);
const contents = (file: string): string => readFileSync(path.join(packages, file), "utf8");
const inherited = inheritance.flatMap((file) => [...contents(file).matchAll(/\b(?:config|node)\.(\w+)/g)].map((match) => match[1]));
const read = new Set([
  ...sources.flatMap((file) => contents(file).match(/\b[a-z]+[A-Z]\w*\b|(?<=\bconfig\.)[a-z]+\b/g) ?? []),
  ...inherited,
]);

const idle = [...nodeSettingRows(), ...clusterSettingRows(), ...topicSettingRows().effective, ...groupSettingReference().effective]
  .map(({ name }) => name)
  // `ottla mirror` reads its settings as a client, by their names.
  .filter((name) => !isMirrorSetting(name) && !checkedOnly.has(name) && !read.has(camelCase(name)));
for (const name of idle)
  console.error(`${name} is a setting, but nothing reads ${camelCase(name)}: give it an effect or take it out of the schema`);
if (idle.length > 0) process.exitCode = 1;

function camelCase(name: string): string {
  return name.replace(/\.(.)/g, (_, letter: string) => letter.toUpperCase());
}
