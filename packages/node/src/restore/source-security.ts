// A backup has the users and ACLs of its cluster, but not the nodes' settings that enforce them. So the restore leaves a file in the data
// directory, by which the node knows that its records were not meant for everybody.
import { join } from "node:path";
import { type Disk, readWhole, replaceFile } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import { type LoadedConfig, loginListener, type NodeConfig } from "@ottla/settings";

const FILE = "source-security";

/** What has protected the records in the source. A cluster with both counts as one with ACLs. */
type Protection = "ACLs" | "users";

export async function markIfSecured(disk: Disk, directory: string, point: pb.RestorePoint): Promise<void> {
  const protection = protectionOf(point);
  if (protection !== null) await replaceFile(disk, directory, FILE, new TextEncoder().encode(`${protection}\n`));
}

/** Says in advance that the node will not start with these settings. */
export function securityWarnings(point: pb.RestorePoint, config: NodeConfig): string[] {
  const protection = protectionOf(point);
  if (protection === null || isEnforced(protection, config)) return [];
  return [`The backup has ${protection}, so the node does not start without security settings. ${adviceFor(protection)}`];
}

/** @throws Error if the directory was restored from a secured cluster, and the node would serve it to everybody by default */
export async function rejectOpenStart(disk: Disk, directory: string, { config, entries }: LoadedConfig): Promise<void> {
  // An empty value that somebody has set says that every client may do everything.
  if (entries.get("authorizer.class.name")?.source !== "default" || !config.processRoles.includes("broker")) return;
  const bytes = await readWhole(disk, join(directory, FILE));
  if (bytes === null) return;
  const protection = new TextDecoder().decode(bytes).trim() === "users" ? "users" : "ACLs";
  if (isEnforced(protection, config)) return;
  throw new Error(
    `Cannot use data directory ${directory}: it was restored from a cluster with ${protection}, and with these settings every client could read all its records. ${adviceFor(protection)}`,
  );
}

function protectionOf({ facts }: pb.RestorePoint): Protection | null {
  if (facts.some(({ record }) => record.case === "acl")) return "ACLs";
  return facts.some(({ record }) => record.case === "credential") ? "users" : null;
}

function isEnforced(protection: Protection, config: NodeConfig): boolean {
  return config.authorizerClassName !== "" || (protection === "users" && loginListener(config) !== undefined);
}

function adviceFor(protection: Protection): string {
  const needed = protection === "ACLs" ? "authorizer.class.name=acl" : "a listener that requires a login";
  return `Start every node with the security settings of the old cluster, including ${needed} (docs/operations/security.md). To let every client do everything instead, set authorizer.class.name to an empty value: --authorizer-class-name=`;
}
