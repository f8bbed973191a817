import { type SchemaCatalog, type SubjectVersion, topicOfSubject } from "@ottla/metadata";
import { type AccessOperation, CLUSTER_RESOURCE } from "@ottla/protocol";
import { RegistryError } from "./errors.ts";

/** What the ACLs allow the sender of a request. */
export interface Permissions {
  allows(operation: AccessOperation, type: "topic" | "cluster", name: string): boolean;
  /** Also logs the denial.
   * @returns null if it is allowed */
  denial(operation: AccessOperation, type: "topic" | "cluster", name: string): string | null;
}

/** The operation that an action needs on a subject's topic, or else on the cluster. */
const operations = {
  read: { topic: "describe", cluster: "describe" },
  register: { topic: "write", cluster: "alter" },
  delete: { topic: "delete", cluster: "alter" },
  configure: { topic: "alterConfigs", cluster: "alterConfigs" },
} as const;

type Action = keyof typeof operations;

/** Applies the ACLs of topics and of the cluster to subjects. A subject of null is the whole registry. */
export class SubjectAccess {
  readonly #permissions: Permissions;

  constructor(permissions: Permissions) {
    this.#permissions = permissions;
  }

  may(action: Action, subject: string | null): boolean {
    return this.#permissions.allows(...aclOf(action, subject));
  }

  /** @throws RegistryError FORBIDDEN, whether or not the subject exists */
  require(action: Action, subject: string | null): void {
    const denial = this.#permissions.denial(...aclOf(action, subject));
    if (denial === null) return;
    throw new RegistryError("FORBIDDEN", `Cannot ${action} ${subject === null ? "the registry" : `subject "${subject}"`}: ${denial}`);
  }

  /** Whoever may read a schema may also read those that it refers to, because records cannot be decoded without them. */
  mayReadAny(catalog: SchemaCatalog, versions: readonly Pick<SubjectVersion, "subject" | "version">[]): boolean {
    const waiting = [...versions];
    const seenIds = new Set<number>();
    for (const { subject, version } of waiting) {
      if (this.may("read", subject)) return true;
      for (const id of catalog.referencedBy(subject, version)) {
        if (seenIds.has(id)) continue;
        seenIds.add(id);
        for (const use of catalog.usesOf(id)) waiting.push(use);
      }
    }
    return false;
  }
}

function aclOf(action: Action, subject: string | null): Parameters<Permissions["allows"]> {
  const topic = topicOfSubject(subject ?? "");
  return topic === undefined ? [operations[action].cluster, "cluster", CLUSTER_RESOURCE] : [operations[action].topic, "topic", topic];
}
