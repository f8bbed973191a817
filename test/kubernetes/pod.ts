import type { StatefulSet } from "kubernetes-types/apps/v1.js";
import type { Job } from "kubernetes-types/batch/v1.js";
import type { Container, PodSpec } from "kubernetes-types/core/v1.js";

export interface Pod {
  readonly name: string;
  readonly spec: PodSpec;
  readonly container: Container;
  /** What the process finds, besides what the image sets. */
  readonly environment: Readonly<Record<string, string>>;
  readonly args: readonly string[];
}

export interface Place {
  readonly namespace: string;
  /** The zone of the machine; undefined before Kubernetes 1.35, which does not tell pods. */
  readonly zone?: string;
  /** The secrets and config maps that hold variables, as `secret/NAME` and `configmap/NAME`. */
  readonly variables?: ReadonlyMap<string, Readonly<Record<string, string>>>;
}

/** The pod that a StatefulSet makes for an ordinal, with its variables as Kubernetes sets them. */
export function podOf({ metadata, spec }: StatefulSet, ordinal: number, place: Place): Pod {
  const labels = {
    "metadata.labels['apps.kubernetes.io/pod-index']": String(ordinal),
    // A label that is missing gives an empty text.
    "metadata.labels['topology.kubernetes.io/zone']": place.zone ?? "",
  };
  return podFrom(`${metadata?.name}-${ordinal}`, spec?.template.spec, labels, place);
}

export function podOfJob({ metadata, spec }: Job, place: Place): Pod {
  return podFrom(`${metadata?.name}-abcde`, spec?.template.spec, {}, place);
}

function podFrom(name: string, podSpec: PodSpec | undefined, labels: Record<string, string>, { namespace, variables }: Place): Pod {
  const container = podSpec?.containers[0];
  if (podSpec === undefined || container === undefined) throw new Error(`Pod ${name} has no container`);
  const fields: Readonly<Record<string, string>> = { "metadata.name": name, "metadata.namespace": namespace, ...labels };
  const environment: Record<string, string> = {};
  for (const { secretRef, configMapRef } of container.envFrom ?? []) {
    const source = secretRef === undefined ? `configmap/${configMapRef?.name}` : `secret/${secretRef.name}`;
    const found = variables?.get(source);
    if (found === undefined && (secretRef ?? configMapRef)?.optional !== true)
      throw new Error(`Pod ${name} cannot start without ${source}`);
    Object.assign(environment, found);
  }
  for (const { name: variable, value = "", valueFrom } of container.env ?? []) {
    const path = valueFrom?.fieldRef?.fieldPath;
    if (path !== undefined && fields[path] === undefined) throw new Error(`${variable} comes from ${path}, which no pod has`);
    environment[variable] = path === undefined ? expand(value, environment) : (fields[path] ?? "");
  }
  return { name, spec: podSpec, container, environment, args: (container.args ?? []).map((arg) => expand(arg, environment)) };
}

/** Only variables that stand before are replaced; others stay as they are written. */
function expand(text: string, before: Readonly<Record<string, string>>): string {
  return text.replace(/\$\$|\$\(([^)]+)\)/g, (all, name?: string) => (name === undefined ? "$" : (before[name] ?? all)));
}
