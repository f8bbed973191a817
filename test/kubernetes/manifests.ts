import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { StatefulSet } from "kubernetes-types/apps/v1.js";
import type { Service } from "kubernetes-types/core/v1.js";
import { parseAllDocuments } from "yaml";

const root = join(dirname(fileURLToPath(import.meta.url)), "../..");

export interface KubernetesObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string };
}

/** What this machine lacks to render manifests; null: nothing. */
export function whyNotRendered(): string | null {
  try {
    execFileSync("kubectl", ["version", "--client"], { stdio: "ignore" });
    return null;
  } catch {
    return "kubectl is not installed";
  }
}

/** The objects that `kubectl apply -k` would send.
 * @param directory with a kustomization, from the root of the repository */
export function render(directory: string): KubernetesObject[] {
  const text = execFileSync("kubectl", ["kustomize", resolve(root, directory)], { encoding: "utf8" });
  return parseAllDocuments(text).map((document) => document.toJS() as KubernetesObject);
}

/** What the kustomizations in the manual give. */
export function renderDocumented(): KubernetesObject[][] {
  const page = ["kubernetes.md", "restore-containers.md"].map((name) => readFileSync(join(root, "docs/operations", name), "utf8")).join("");
  return [...page.matchAll(/^```yaml\n(# kustomization\.yaml\n.*?)^```/gms)].map(([, text = ""]) => renderText(text));
}

/** What a kustomization gives that has the repository in its folder `ottla`. */
export function renderText(kustomization: string): KubernetesObject[] {
  const directory = mkdtempSync(join(tmpdir(), "ottla-kustomization-"));
  try {
    symlinkSync(root, join(directory, "ottla"));
    writeFileSync(join(directory, "kustomization.yaml"), kustomization);
    return render(directory);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** @throws Error when there is none */
export function statefulSetOf(objects: readonly KubernetesObject[]): StatefulSet {
  return find(objects, "StatefulSet", "ottla");
}

/** @throws Error when there is none of that name */
export function serviceOf(objects: readonly KubernetesObject[], name: string): Service {
  return find(objects, "Service", name);
}

function find(objects: readonly KubernetesObject[], kind: string, name: string): object {
  const found = objects.find((each) => each.kind === kind && each.metadata.name === name);
  if (found === undefined) throw new Error(`There is no ${kind} ${name}`);
  return found;
}
