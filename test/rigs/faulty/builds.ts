import { randomUUID } from "node:crypto";
import { copyFile, mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { metadataVersions } from "@ottla/metadata";
import { bundleCommand } from "../../../scripts/support/bundle-command.ts";
import { command } from "../node-process.ts";
import { type Edit, edited } from "../../support/edited-source.ts";

/** Inside the repository, where the command finds its addons. */
const cache = fileURLToPath(new URL("../../../node_modules/.cache/ottla-builds", import.meta.url));

/** Which build of the command each node runs: this one, or one that stands for a version still to come. */
export class Builds implements AsyncDisposable {
  readonly #folder = join(cache, randomUUID());
  readonly #sabotage: readonly Edit[];
  readonly #ofNodes = new Map<number, string>();
  #everywhere = command;
  #level = metadataVersions.max;

  private constructor(sabotage: readonly Edit[]) {
    this.#sabotage = sabotage;
  }

  /** @param sabotage what every build lacks */
  static async make(sabotage: readonly Edit[]): Promise<Builds> {
    const builds = new Builds(sabotage);
    if (sabotage.length > 0) builds.#everywhere = await builds.#build("sabotaged", sabotage);
    return builds;
  }

  /** The highest `metadata.version` that the newest build reads and writes. */
  get level(): number {
    return this.#level;
  }

  /** The launcher that a node starts with. */
  launcher(nodeId: number): string {
    return this.#ofNodes.get(nodeId) ?? this.#everywhere;
  }

  /** Makes a build that knows one level of `metadata.version` more, and no node runs yet.
   * @returns its launcher */
  async makeNext(): Promise<string> {
    const { min, max } = metadataVersions;
    const range = (level: number): string => `metadataVersions: MetadataVersions = { min: ${min}, max: ${level} }`;
    const next: Edit = { file: "packages/metadata/src/metadata-version.ts", intact: range(max), broken: range(this.#level + 1) };
    const launcher = await this.#build(`level-${this.#level + 1}`, [...this.#sabotage, next]);
    this.#level += 1;
    return launcher;
  }

  /** From its next start on the node runs this build. */
  install(nodeId: number, launcher: string): void {
    this.#ofNodes.set(nodeId, launcher);
  }

  /** From its next start on every node does, also one that joins. */
  installEverywhere(launcher: string): void {
    this.#ofNodes.clear();
    this.#everywhere = launcher;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.#folder, { recursive: true, force: true });
  }

  async #build(name: string, edits: readonly Edit[]): Promise<string> {
    const launcher = join(this.#folder, name, "bin/ottla.cjs");
    await mkdir(join(this.#folder, name, "bin"), { recursive: true });
    await copyFile(command, launcher);
    await bundleCommand(join(this.#folder, name, "dist/bundle/ottla.cjs"), [edited(`Build ${name}`, edits)]);
    return launcher;
  }
}
