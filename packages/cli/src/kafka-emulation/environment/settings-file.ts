import { existsSync, readFileSync } from "node:fs";
import { parseProperties } from "@ottla/settings";
import { decodeSettings } from "../../text-files.ts";
import type { Environment } from "./kafka-variables.ts";

/** The paths at which Kafka's images look for server.properties. */
const settingsFilePaths = [
  "/mnt/shared/config/server.properties",
  "/bitnami/kafka/config/server.properties",
  "/opt/bitnami/kafka/config/server.properties",
  "/opt/kafka/config/server.properties",
];

/**
 * Adds the settings of a server.properties that is mounted into the container, if any, as `KAFKA_…` variables. Existing variables override
 * the file.
 */
export function withMountedSettingsFile(env: Environment): Environment {
  const file = settingsFilePaths.find((path) => existsSync(path));
  return file === undefined ? env : { ...readPropertiesAsVariables(file), ...env };
}

/** Reads a Kafka .properties file and returns each setting as its `KAFKA_…` variable. */
export function readPropertiesAsVariables(path: string): Record<string, string> {
  return Object.fromEntries(
    parseProperties(decodeSettings(path, readFileSync(path))).map(({ name, value }) => [variableName(name), value]),
  );
}

/**
 * The `KAFKA_…` variable of a setting. As in Kafka's images, a dot in the name becomes one underscore, an underscore two, and a dash three.
 */
export function variableName(setting: string): string {
  return `KAFKA_${setting.replaceAll(/[._-]/g, (sign) => (sign === "." ? "_" : sign === "_" ? "__" : "___")).toUpperCase()}`;
}
