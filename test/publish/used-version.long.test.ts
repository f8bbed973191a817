// npm rejects a publish with the same error message in two cases: the version was unpublished earlier, or the version was published a
// moment ago and the registry does not list it yet.
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { publish, requireNeverUnpublished } from "../../scripts/release/publish.ts";
import { Registry } from "../../scripts/release/registry.ts";
import { tarballOf } from "../../scripts/support/public-packages.ts";
import { startInBackground } from "./background.ts";

const base = { name: "@ottla/base", version: "1.0.0" };
const dependent = { name: "@ottla/dependent", version: "1.0.0", dependencies: { [base.name]: base.version } };
const PUBLISHED_AT = "2020-01-01T00:00:00.000Z";

/**
 * Starts a registry that rejects the package `base` as already published.
 * @param documents the registry's successive responses to requests for `base`; see used-version-registry.mjs
 */
async function registryWith(documents: { before: object; afterRejection?: object[]; holdsAccepted?: boolean }) {
  const scratch = await mkdtemp(join(tmpdir(), "ottla-used-version-"));
  onTestFinished(() => rm(scratch, { recursive: true, force: true }));
  // The release blocks its thread while npm runs, so the registry needs a process of its own.
  const program = join(import.meta.dirname, "used-version-registry.mjs");
  const server = await startInBackground([process.execPath, program, base.name, JSON.stringify(documents)], /^http/, { cwd: scratch });
  onTestFinished(async () => server[Symbol.asyncDispose]());
  const registry = new Registry(server.line);
  await writeFile(join(scratch, "npmrc"), `${registry.url.replace("http:", "")}:_authToken=none\nupdate-notifier=false\n`);
  vi.stubEnv("npm_config_userconfig", join(scratch, "npmrc"));
  vi.stubEnv("npm_config_cache", join(scratch, "cache"));
  onTestFinished(() => void vi.unstubAllEnvs());
  const packages = [base, dependent].map((manifest) => ({
    manifest,
    directory: join(scratch, manifest.name),
    tarball: tarballOf(manifest),
  }));
  for (const { directory, manifest } of packages) {
    await mkdir(directory, { recursive: true });
    await writeFile(join(directory, "package.json"), JSON.stringify(manifest));
  }
  return {
    registry,
    release: (timeoutMs: number) =>
      publish(packages, { registry, commandPackage: "ottla", tag: "latest", isDryRun: false, scratch, listing: { timeoutMs, pauseMs: 0 } }),
    accepted: async (): Promise<unknown> => (await fetch(`${registry.url}accepted`)).json(),
  };
}

function listing(version: string): object {
  return {
    name: base.name,
    "dist-tags": { latest: version },
    versions: { [version]: { ...base, version, dist: { shasum: "" } } },
    time: { [base.version]: PUBLISHED_AT, [version]: PUBLISHED_AT },
  };
}

test.for([
  { what: "one version", before: listing("0.9.0") },
  { what: "the whole package", before: { name: base.name, time: { unpublished: { time: PUBLISHED_AT, versions: [base.version] } } } },
])("after $what was unpublished, the check before a release rejects that version and accepts a higher one", async ({ before }) => {
  const { registry } = await registryWith({ before });
  await expect(requireNeverUnpublished(registry, [base, dependent])).rejects.toThrow(
    /: @ottla\/base@1\.0\.0\. .* release a higher version/,
  );
  await requireNeverUnpublished(registry, [{ ...base, version: "1.0.1" }]);
});

test("the check before a repeated release accepts a version that is still published", async () => {
  const { registry } = await registryWith({ before: listing(base.version) });
  await expect(requireNeverUnpublished(registry, [base, dependent])).resolves.toBeUndefined();
});

test("if a rejected version is never listed, the release fails and does not publish the package that depends on it", async () => {
  const { release, accepted } = await registryWith({ before: { name: base.name, versions: {} } });
  await expect(release(0)).rejects.toThrow(/Could not publish @ottla\/base@1\.0\.0.* release a higher version/);
  expect(await accepted()).toEqual([]);
});

test("if a rejected version is listed after a delay, the release continues with the remaining packages", async () => {
  const before = { name: base.name, versions: {} };
  const { release, accepted } = await registryWith({ before, afterRejection: [before, listing(base.version)] });
  await release(600_000);
  expect(await accepted()).toEqual([dependent.name]);
});

test("if the registry accepts a version but never lists it, the release fails and names that version", async () => {
  const { release, accepted } = await registryWith({ before: listing(base.version), holdsAccepted: true });
  await expect(release(0)).rejects.toThrow("has accepted @ottla/dependent@1.0.0, but does not list it yet");
  expect(await accepted()).toEqual([dependent.name]);
});
