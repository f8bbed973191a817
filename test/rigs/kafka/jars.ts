import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** The release whose client and tools the compatibility tests run. */
export const KAFKA_VERSION = "4.4.0";
const DOWNLOAD_TIMEOUT_MS = 600_000;

/** Where downloaded clients and jars are kept between runs. */
export const downloads = process.env["COMPAT_CACHE"] ?? join(tmpdir(), "ottla-compat");

/** The directory with the jars of a release of Apache Kafka. It exists only once {@link fetchKafka} has filled it. */
export function kafkaJars(version: string): string {
  return join(downloads, `kafka-${version}`);
}

/** Downloads a release with Maven, unless it is there.
 * @returns the directory with its jars */
export function fetchKafka(version: string): string {
  return fetchJars(fileURLToPath(new URL("pom.xml", import.meta.url)), version, kafkaJars(version));
}

/** Downloads the dependencies of a POM for a release of Kafka into the directory `jars`, unless that exists.
 * @returns the directory */
export function fetchJars(pom: string, version: string, jars: string): string {
  if (existsSync(jars)) return jars;
  mkdirSync(downloads, { recursive: true });
  const partial = mkdtempSync(`${jars}-partial-`);
  try {
    const args = [
      "-q",
      "-B",
      "-f",
      pom,
      "validate",
      "dependency:copy-dependencies",
      `-Dkafka.version=${version}`,
      `-DoutputDirectory=${partial}`,
    ];
    const { status, stdout, error } = spawnSync("mvn", args, { encoding: "utf8", timeout: DOWNLOAD_TIMEOUT_MS });
    if (status !== 0)
      throw new Error(`Cannot download Kafka ${version}, which needs Maven 3.10 and Java 25: ${error?.message ?? stdout.trim()}`);
    // Another process may have been faster.
    if (!existsSync(jars)) renameSync(partial, jars);
    return jars;
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
}
