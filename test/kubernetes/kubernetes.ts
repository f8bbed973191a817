import { execFileSync, spawn } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { whyNot } from "../compat/rig/tools.ts";
import { ManualSteps } from "../support/manual-steps.ts";
import { runKubernetes, runRestore, runSecured } from "./kubernetes-run.ts";
import { render, whyNotRendered } from "./manifests.ts";
import { Names } from "./names.ts";
import { Pods } from "./pods.ts";

const image = "ottla-kubernetes";
const network = "ottla-kubernetes";
const client = `${network}-client`;
const subnet = "10.98.0";
const namespace = "ottla";
/** Set in the process that lives where clients of the cluster do. */
const mark = "OTTLA_KUBERNETES_CLIENT";

const { values } = parseArgs({ options: { "no-build": { type: "boolean", default: false } } });
const why = whyNotHere();
if (process.env[mark] === "1") process.exitCode = await asClient();
else if (why === null) process.exitCode = await main();
else console.log(`SKIPPED: pods in containers: ${why}`);

function whyNotHere(): string | null {
  try {
    execFileSync("docker", ["info"], { stdio: "ignore" });
    return whyNotRendered() ?? whyNot.kcat();
  } catch {
    return "no Docker engine runs";
  }
}

/** Builds the image, and runs this script again beside the pods: in the network of a container, with mounts of its own for their names. */
async function main(): Promise<number> {
  const root = join(dirname(fileURLToPath(import.meta.url)), "../..");
  if (!values["no-build"]) docker("build", "--quiet", "--network=host", "--tag", image, root);
  tidy();
  try {
    docker("network", "create", "--subnet", `${subnet}.0/24`, network);
    docker("run", "--detach", "--name", client, "--network", network, "--ip", `${subnet}.2`, "--entrypoint", "sleep", image, "infinity");
    const pid = docker("inspect", "--format", "{{.State.Pid}}", client);
    const there = [`--net=/proc/${pid}/ns/net`, "unshare", "--mount", "--propagation", "private"];
    const child = spawn(
      "nsenter",
      [...there, process.execPath, ...process.execArgv, fileURLToPath(import.meta.url), ...process.argv.slice(2)],
      {
        stdio: "inherit",
        env: { ...process.env, [mark]: "1" },
      },
    );
    return await new Promise((resolve, reject) => {
      child.once("error", reject);
      child.once("exit", (code) => resolve(code ?? 1));
    });
  } finally {
    tidy();
  }
}

async function asClient(): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), "ottla-kubernetes-"));
  try {
    using names = new Names(directory);
    names.mountHere();
    const addresses = Array.from({ length: 5 }, (_, at) => `${subnet}.${at + 10}`);
    const print = (line: string): void => console.log(line);
    const common = { namespace, image, network, addresses, names };
    const secrets = makeSecrets(join(directory, "secrets"));
    // The S3 server needs a quarter of a minute to start, which passes meanwhile.
    const starting = ManualSteps.start(`${subnet}.2`);
    {
      await using pods = new Pods({
        ...common,
        objects: render("deploy/kubernetes/secure"),
        directory: join(directory, "secured"),
        secrets,
      });
      await runSecured(pods, print);
    }
    await using manual = await starting;
    await using pods = new Pods({ ...common, objects: render("deploy/kubernetes"), directory: join(directory, "plain") });
    const anomalies = await runKubernetes(pods, namespace, print);
    for (const { kind, text } of anomalies.slice(0, 20)) console.log(`${kind}: ${text}`);
    if (manual !== null) print(await runRestore(pods, namespace, manual));
    return anomalies.length === 0 ? 0 : 1;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** The secrets of the secured cluster, made as docs/operations/kubernetes.md says.
 * @returns the directory of each */
function makeSecrets(directory: string): Record<string, string> {
  const certificates = join(directory, "certificates");
  const admin = join(directory, "admin");
  mkdirSync(admin, { recursive: true });
  const nodes = [0, 1, 2].flatMap((id) => ["--node", `${id}=ottla-${id}.ottla,ottla-${id}.ottla.${namespace}.svc`]);
  docker("run", "--rm", "--user", "0", "--volume", `${directory}:/made`, image, "cert", "create", "--dir", "/made/certificates", ...nodes);
  writeFileSync(join(admin, "password"), "secret");
  writeFileSync(join(admin, "initial-users"), "admin=secret");
  for (const secret of [certificates, admin])
    for (const file of readdirSync(secret)) {
      // As `defaultMode` and `fsGroup` of the manifests have it.
      chownSync(join(secret, file), 0, 1000);
      chmodSync(join(secret, file), 0o440);
    }
  return { "ottla-certificates": certificates, "ottla-admin": admin };
}

/** Removes what an earlier run may have left. */
function tidy(): void {
  const left = docker("ps", "--all", "--quiet", "--filter", `name=^${network}-`).split("\n").filter(Boolean);
  if (left.length > 0) docker("rm", "--force", ...left);
  if (docker("network", "ls", "--quiet", "--filter", `name=^${network}$`) !== "") docker("network", "rm", network);
}

function docker(...args: string[]): string {
  return execFileSync("docker", args, { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] }).trim();
}
