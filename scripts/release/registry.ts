import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { npm } from "../support/npm.ts";
import type { RepositoryField } from "./repository.ts";

/** What a registry says of one version of a package. */
export interface PublishedVersion {
  readonly version: string;
  readonly description?: string;
  readonly repository?: RepositoryField;
  readonly dist: { readonly shasum: string };
}

type PublishFailure = "rate-limited" | "name-refused" | "forbidden" | "failed";
/** `version-used` means that the version was published before. The registry says the same if the version has been unpublished since. */
export type PublishResult = "published" | "version-used" | PublishFailure;

/** What a registry keeps about a package: https://github.com/npm/registry/blob/main/docs/responses/package-metadata.md */
interface PackageDocument {
  readonly versions?: Readonly<Record<string, unknown>>;
  /** When each version was published. If the whole package was unpublished, `unpublished` names the versions that it had. */
  readonly time?: Readonly<Record<string, unknown>> & { readonly unpublished?: { readonly versions?: readonly string[] } };
}

const DOCUMENT_TIMEOUT_MS = 30_000;

/** An npm registry, through the `npm` command and so with the user's login. */
export class Registry {
  readonly url: string;
  readonly #options: readonly string[];

  constructor(url: string) {
    if (!URL.canParse(url) || !/^https?:$/.test(new URL(url).protocol))
      throw new Error(`--registry must be an http or https URL, but is "${url}"`);
    this.url = url;
    // A registry that an .npmrc sets for the scope would win over --registry.
    this.#options = [`--registry=${url}`, `--@ottla:registry=${url}`];
  }

  /** @param id a name with a version, or alone for the latest one
   * @returns null if the registry does not have it */
  find(id: string): PublishedVersion | null {
    const { succeeded, stdout } = npm(["view", id, "--json", "--prefer-online", "--fetch-retries=0", ...this.#options]);
    // npm 12 prints an array. Older versions print nothing for an unknown version of a known package.
    const [answer]: (PublishedVersion | { error: { code?: string; summary?: string } } | undefined)[] = [
      JSON.parse(stdout.trim() || "[]"),
    ].flat();
    if (answer !== undefined && !("error" in answer)) return answer;
    if (answer === undefined ? succeeded : answer.error.code === "E404") return null;
    throw new Error(`Could not ask ${this.url} for ${id}: ${answer?.error.summary ?? "npm view failed"}`);
  }

  /**
   * The version that has the tag `latest`, or null before the first release. We look at `@ottla/runtime` because every release publishes
   * that package first, so the result includes a release that was interrupted.
   */
  latestVersion(): string | null {
    return this.find("@ottla/runtime@latest")?.version ?? null;
  }

  /**
   * Whether this version was published and later unpublished. `npm view` hides the versions of a package that was unpublished
   * as a whole, so this method sends its own request, without the user's login and proxy.
   * @returns false also if that request fails. An unpublished version is then noticed only when the registry rejects our publish.
   */
  async wasUnpublished(name: string, version: string): Promise<boolean> {
    const url = `${this.url.replace(/\/$/, "")}/${name.replace("/", "%2f")}`;
    try {
      const response = await fetch(url, { signal: AbortSignal.timeout(DOCUMENT_TIMEOUT_MS) });
      const { versions = {}, time = {} } = (await response.json()) as PackageDocument;
      return !(version in versions) && (version in time || time.unpublished?.versions?.includes(version) === true);
    } catch {
      return false;
    }
  }

  /** Prints npm's errors. */
  publish(tarball: string, tag: string | undefined): PublishResult {
    const args = [
      "publish",
      tarball,
      "--access=public",
      "--loglevel=warn",
      ...this.#options,
      ...(tag === undefined ? [] : [`--tag=${tag}`]),
    ];
    // With the terminal, npm can ask for a one-time password.
    const { succeeded, stderr } = npm(args, { stdio: ["inherit", "inherit", "pipe"] });
    // We match the message and not the code E409, because npm also returns E409 when the registry fails to save a new version.
    if (/cannot publish over|EPUBLISHCONFLICT/i.test(stderr)) return "version-used";
    process.stderr.write(stderr);
    if (succeeded) return "published";
    // npm's error codes are the registry's HTTP status after an E. It hides a lack of rights behind 404.
    if (/\bE429\b/.test(stderr)) return "rate-limited";
    if (/\bE403\b/.test(stderr) && /package name/i.test(stderr)) return "name-refused";
    return /\b(E40[134]|ENEEDAUTH|EOTP)\b/.test(stderr) ? "forbidden" : "failed";
  }
}

export function fixOf(failure: PublishFailure): string {
  if (failure === "rate-limited") return "The registry limits how fast packages are added: wait, perhaps for a day.";
  return failure === "forbidden"
    ? 'Check that "npm login" is recent, and that the account has two-factor authentication and belongs to the organization ottla.'
    : "Fix the cause that npm names above, if it lasts.";
}

export function isSameTarball({ dist }: PublishedVersion, tarball: string): boolean {
  return createHash("sha1").update(readFileSync(tarball)).digest("hex") === dist.shasum;
}
