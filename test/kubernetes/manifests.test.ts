import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type LoadedConfig, loadNodeConfig } from "@ottla/settings";
import type { Job } from "kubernetes-types/batch/v1.js";
import type { NetworkPolicy } from "kubernetes-types/networking/v1.js";
import { beforeAll, describe, expect, test } from "vitest";
import { type KubernetesObject, render, renderDocumented, renderText, serviceOf, statefulSetOf, whyNotRendered } from "./manifests.ts";
import { type Pod, podOf, podOfJob } from "./pod.ts";

const root = join(dirname(fileURLToPath(import.meta.url)), "../..");
const why = whyNotRendered();

/** Where the type of each kind is found. */
const types: Readonly<Record<string, string>> = {
  StatefulSet: "kubernetes-types/apps/v1.js",
  Service: "kubernetes-types/core/v1.js",
  PersistentVolumeClaim: "kubernetes-types/core/v1.js",
  Job: "kubernetes-types/batch/v1.js",
  ConfigMap: "kubernetes-types/core/v1.js",
  PodDisruptionBudget: "kubernetes-types/policy/v1.js",
  NetworkPolicy: "kubernetes-types/networking/v1.js",
  Certificate: "@kubernetes-models/cert-manager/cert-manager.io/v1/Certificate",
  Issuer: "@kubernetes-models/cert-manager/cert-manager.io/v1/Issuer",
  ServiceMonitor: "@kubernetes-models/prometheus-operator/monitoring.coreos.com/v1/ServiceMonitor",
};

/** Variables for commands in the container; `ottla start` passes them over. */
const forCommands = ["OTTLA_TLS_CA", "OTTLA_USER", "OTTLA_PASSWORD_FILE"];

/** Loads the settings of a node as the image does. */
function settingsOf(environment: Pod["environment"]): LoadedConfig {
  const image = { OTTLA_DATA_DIR: "/data", OTTLA_GRPC_LISTENERS: "0.0.0.0:9093", OTTLA_HTTP_LISTENERS: "0.0.0.0:9094" };
  const own = Object.entries(environment).filter(([name]) => !forCommands.includes(name));
  return loadNodeConfig({
    env: { ...image, ...Object.fromEntries(own) },
    readFile: (path) => (path.startsWith("/zones/") ? "north" : "admin=secret"),
  });
}

/** Lets the compiler compare objects with the types of their kinds: it finds unknown fields, missing ones, and values of a wrong type. */
function mistakesIn(objects: readonly KubernetesObject[]): string {
  mkdirSync(join(root, "test/node_modules/.cache"), { recursive: true });
  const directory = mkdtempSync(join(root, "test/node_modules/.cache/kubernetes-"));
  try {
    const lines = objects.map((each, at) => {
      const from = types[each.kind];
      if (from === undefined) return `"no type for ${each.kind}" satisfies never;`;
      const type = from.startsWith("@") ? `I${each.kind}` : each.kind;
      return `import type { ${type} as T${at} } from "${from}";\n(${JSON.stringify(each)}) satisfies T${at};`;
    });
    writeFileSync(join(directory, "objects.ts"), lines.join("\n"));
    const options = ["--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext", "--ignoreConfig", "--types", "", "objects.ts"];
    execFileSync(process.execPath, [join(root, "node_modules/typescript/bin/tsc"), ...options], { cwd: directory, encoding: "utf8" });
    return "";
  } catch (error) {
    return String((error as { stdout?: string }).stdout ?? error);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

describe.skipIf(why !== null)(`the manifests for Kubernetes${why === null ? "" : ` (${why})`}`, () => {
  let ofRepository: KubernetesObject[][] = [];
  let documented: KubernetesObject[][] = [];
  let clusters: KubernetesObject[][] = [];
  beforeAll(() => {
    ofRepository = ["", "/secure", "/cert-manager"].map((directory) => render(`deploy/kubernetes${directory}`));
    documented = renderDocumented();
    clusters = [...ofRepository, ...documented].filter((objects) => objects.some(({ kind }) => kind === "StatefulSet"));
  });

  test("they and the kustomizations of the manual have only fields that Kubernetes, cert-manager and the Prometheus Operator know", () => {
    expect([documented.length, clusters.length]).toEqual([5, 6]);
    const objects = [...ofRepository, ...documented, render("deploy/kubernetes/monitoring"), render("deploy/kubernetes/restore")].flat();
    expect(mistakesIn(objects)).toBe("");
    expect(mistakesIn([{ ...objects[0], spek: {} } as unknown as KubernetesObject])).toContain("spek");
  });

  test("nodes accept their settings, and have the names that Kubernetes gives them", () => {
    for (const objects of clusters)
      for (const ordinal of [0, 1, 2, 3]) {
        const { name, environment } = podOf(statefulSetOf(objects), ordinal, { namespace: "ottla", zone: "north" });
        const { config, warnings } = settingsOf(environment);
        expect(warnings.filter((text) => !text.includes("to the network"))).toEqual([]);
        expect([config.nodeId, config.brokerRack]).toEqual([ordinal, "north"]);
        expect(config.processRoles).toEqual(ordinal < 3 ? ["controller", "broker"] : ["broker"]);
        expect(config.nodeAdvertisedListeners).toEqual([{ host: `${name}.ottla`, port: 9095 }]);
        expect([config.advertisedListeners[0], config.grpcAdvertisedListeners[0]]).toMatchObject([
          { host: `${name}.ottla.ottla.svc`, port: 9092 },
          { host: `${name}.ottla.ottla.svc`, port: 9093 },
        ]);
        const voter = config.controllerQuorumVoters.find(({ nodeId }) => nodeId === ordinal);
        expect(voter?.address).toEqual(ordinal < 3 ? config.nodeAdvertisedListeners[0] : undefined);
        expect(Object.values(environment).filter((value) => value.includes("$("))).toEqual([]);
      }
  });

  test("the restore job writes the volume of ottla-0, as that pod's user and with its settings", () => {
    const objects = render("deploy/kubernetes/restore");
    const set = statefulSetOf(render("deploy/kubernetes"));
    const place = {
      namespace: "ottla",
      variables: new Map([
        ["configmap/ottla-restore", {}],
        ["secret/ottla-backup", {}],
      ]),
    };
    const node = podOf(set, 0, place);
    const job = podOfJob(objects.find(({ kind }) => kind === "Job") as Job, place);
    expect(node.environment).toMatchObject(job.environment);
    expect([job.spec.securityContext, job.container.image]).toEqual([node.spec.securityContext, node.container.image]);
    const [template] = set.spec?.volumeClaimTemplates ?? [];
    const metadata = { name: `${template?.metadata?.name}-${node.name}`, labels: set.spec?.selector.matchLabels };
    expect(objects.find(({ kind }) => kind === "PersistentVolumeClaim")).toMatchObject({ metadata, spec: template?.spec });
    expect(job.spec.volumes).toContainEqual({ name: "data", persistentVolumeClaim: { claimName: metadata.name } });
  });

  test("nodes have the time to stop, and find each other before they are ready", () => {
    for (const objects of clusters) {
      const { spec } = statefulSetOf(objects);
      const { config } = settingsOf(podOf(statefulSetOf(objects), 0, { namespace: "ottla" }).environment);
      expect(spec?.template.spec?.terminationGracePeriodSeconds).toBeGreaterThan(config.shutdownTimeoutMs / 1000);
      expect(spec).toMatchObject({ podManagementPolicy: "Parallel", serviceName: "ottla" });
      expect(serviceOf(objects, "ottla").spec).toMatchObject({ clusterIP: "None", publishNotReadyAddresses: true });
    }
  });

  test("the network policy admits clients also where the network ignores ranges of ports", () => {
    for (const objects of clusters) {
      const { spec } = objects.find(({ kind }) => kind === "NetworkPolicy") as NetworkPolicy;
      const rules = spec?.ingress?.filter(({ from }) => from === undefined) ?? [];
      const open = rules.flatMap(({ ports = [] }) => ports.map(({ port }) => port));
      const ports = statefulSetOf(objects).spec?.template.spec?.containers[0]?.ports ?? [];
      expect(ports.filter(({ containerPort }) => !open.includes(containerPort)).map(({ name }) => name)).toEqual(["node"]);
    }
  });

  test("the component outside can be applied only to a secured cluster", () => {
    const outsideOf = (cluster: string) => () =>
      renderText(`resources: [ottla/deploy/kubernetes/${cluster}]\ncomponents: [ottla/deploy/kubernetes/outside]`);
    expect(outsideOf("base")).toThrow("outside-needs-secure");
    for (const cluster of ["secure", "cert-manager"]) expect(outsideOf(cluster)).not.toThrow();
  });

  test("every port and volume that is named exists", () => {
    for (const objects of clusters) {
      const { spec } = statefulSetOf(objects);
      const [container] = spec?.template.spec?.containers ?? [];
      const ports = container?.ports?.map(({ name }) => name);
      const services = objects.filter(({ kind }) => kind === "Service").map(({ metadata }) => serviceOf(objects, metadata.name));
      for (const { targetPort } of services.flatMap((service) => service.spec?.ports ?? [])) expect(ports).toContain(targetPort);
      for (const probe of [container?.livenessProbe, container?.readinessProbe]) expect(ports).toContain(probe?.httpGet?.port);
      const volumes = [...(spec?.template.spec?.volumes ?? []), ...(spec?.volumeClaimTemplates ?? []).map(({ metadata }) => metadata)];
      expect(container?.volumeMounts?.map(({ name }) => name).toSorted()).toEqual(volumes.map((volume) => volume?.name).toSorted());
    }
  });
});
