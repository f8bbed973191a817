import type { Logger } from "@ottla/host";
import { accessPolicy, type Acls, decideAny } from "@ottla/metadata";
import { accessOperations, ANONYMOUS, resourceTypes } from "@ottla/protocol";
import { anonymousAccessWarnings, type NodeConfig } from "@ottla/settings";

/** The permissions with which a client can do harm, the worst first. */
const RISKS = [
  ["alter", "cluster", "change users and ACLs"],
  ["alterConfigs", "cluster", "change the settings of the cluster"],
  ["read", "topic", "read records"],
  ["write", "topic", "write records"],
  ["delete", "topic", "delete records"],
  ["alterConfigs", "topic", "change the settings of topics"],
  ["read", "group", "move the offsets of groups"],
  ["delete", "group", "delete groups"],
  ["delete", "cluster", "delete topics"],
  ["alterConfigs", "group", "change the settings of groups"],
  ["write", "transactionalId", "abort transactions"],
  ["clusterAction", "cluster", "abort transactions"],
  ["alter", "topic", "add partitions"],
  ["create", "topic", "create topics"],
  ["create", "cluster", "create topics"],
] as const;

/** On a node with an authorizer, warns when the permissions of anonymous clients let them do harm from the network. */
export class AnonymousWatch {
  readonly #config: NodeConfig;
  readonly #logger: Logger;
  readonly #isReachable: boolean;
  #checked: { readonly acls: Acls; readonly version: number; readonly risk: string | undefined } | null = null;

  constructor(config: NodeConfig, logger: Logger) {
    this.#config = config;
    this.#logger = logger;
    this.#isReachable = config.authorizerClassName !== "" && anonymousAccessWarnings(config, "").length > 0;
  }

  /** Does nothing unless the ACLs have changed since the last call. */
  check(acls: Acls): void {
    const last = this.#checked;
    if (!this.#isReachable || (last?.acls === acls && last.version === acls.version)) return;
    const policy = accessPolicy(this.#config);
    const risk = RISKS.find(([operation, type]) =>
      decideAny(acls, policy, {
        principal: ANONYMOUS,
        host: "",
        operation: accessOperations[operation],
        resourceType: resourceTypes[type],
      }),
    )?.[2];
    this.#checked = { acls, version: acls.version, risk };
    if (risk === undefined || risk === last?.risk) return;
    for (const text of anonymousAccessWarnings(this.#config, `${risk}, because ${ANONYMOUS} has that permission`))
      this.#logger.warn({}, text);
  }
}
