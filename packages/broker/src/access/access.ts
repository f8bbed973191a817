import type { Clock, Logger } from "@ottla/host";
import {
  accessPolicy,
  decideAccess,
  decideAll,
  decideAny,
  isSuperUser,
  type AccessPolicy,
  type AuthorizationRequest,
  type ClusterImage,
} from "@ottla/metadata";
import {
  type AccessOperation,
  accessOperations,
  ANONYMOUS,
  type ErrorName,
  operationsOn,
  type pb,
  ProtocolError,
  type ResourceType,
  resourceTypes,
  WILDCARD,
  WILDCARD_PRINCIPAL,
} from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import { isBroker } from "../authentication/identity.ts";
import { hostOf, type RequestContext } from "../operations/context.ts";
import { ClientWarnings } from "../client-warnings.ts";
import { hostExceptionNote, explainVerdict } from "./explain.ts";
import { DecisionCache } from "./decision-cache.ts";
import { PermissionUses } from "./permission-uses.ts";

export type { AccessOperation, ResourceType };

const errorByResourceType: Readonly<Record<ResourceType, ErrorName>> = {
  topic: "TOPIC_AUTHORIZATION_FAILED",
  group: "GROUP_AUTHORIZATION_FAILED",
  cluster: "CLUSTER_AUTHORIZATION_FAILED",
  transactionalId: "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
  delegationToken: "DELEGATION_TOKEN_AUTHORIZATION_FAILED",
  user: "CLUSTER_AUTHORIZATION_FAILED",
};

/** A denial is logged at most once per this interval for each principal, operation and resource type. */
const DENIAL_LOG_INTERVAL_MS = 60_000;

/** The client that has sent a request. */
export type RequestingClient = Pick<RequestContext, "principal" | "peer"> &
  Partial<Pick<RequestContext, "kafkaPrincipal" | "clientId" | "attempt">>;

/** A right that a client has needed and lacks. */
export interface Denial {
  readonly client: RequestingClient;
  readonly operation: AccessOperation;
  readonly type: ResourceType;
  readonly name: string;
}

interface AccessOptions {
  readonly config: Pick<NodeConfig, "authorizerClassName" | "superUsers" | "allowEveryoneIfNoAclFound">;
  readonly image: Pick<ClusterImage, "acls">;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onDenied?: (denial: Denial) => void;
}

/** The authorizer: decides what a client may do, from the ACLs in this broker's metadata image. */
export class Access {
  /** False without an authorizer: then every client may do everything, and callers can skip their checks. */
  readonly hasAuthorizer: boolean;
  readonly #policy: AccessPolicy;
  readonly #image: Pick<ClusterImage, "acls">;
  readonly #denialLog: ClientWarnings;
  readonly #onDenied: AccessOptions["onDenied"];
  readonly #cache = new DecisionCache();
  readonly #uses: PermissionUses;

  constructor({ config, image, clock, logger, onDenied }: AccessOptions) {
    this.#onDenied = onDenied;
    this.hasAuthorizer = config.authorizerClassName !== "";
    this.#policy = accessPolicy(config);
    this.#image = image;
    this.#uses = new PermissionUses(clock, hostOf);
    this.#denialLog = new ClientWarnings(clock, logger, DENIAL_LOG_INTERVAL_MS);
  }

  /** Whether the client may do this operation on this resource. A denial is logged. */
  allows(context: RequestingClient, operation: AccessOperation, type: ResourceType, name: string): boolean {
    if (this.allowsQuietly(context, operation, type, name)) return true;
    const question = accessQuestionOf(context, operation, type, name);
    const { principal, host } = question;
    // The first argument is the key by which repeated warnings are suppressed.
    this.#denialLog.warn(`${question.operation} ${question.resourceType} ${principal}`, { principal, host }, () =>
      explainVerdict(question, decideAccess(this.#image.acls, this.#policy, question)),
    );
    this.#onDenied?.({ client: context, operation, type, name });
    return false;
  }

  /**
   * Like {@link allows}, but does not log a denial. For checks in which a denial does not fail the request: a listing just omits the
   * resource, or another right is sufficient.
   */
  allowsQuietly(context: RequestingClient, operation: AccessOperation, type: ResourceType, name: string): boolean {
    const isAllowed = this.wouldAllow(context, operation, type, name);
    if (isAllowed && this.hasAuthorizer && !isBroker(context.principal)) this.#uses.record(context, operation, type, name);
    return isAllowed;
  }

  /** The permissions that these principals have used at this broker, on the resources that the caller may describe. */
  describeUses(caller: RequestingClient, principals: readonly string[]): Pick<pb.DescribeAclsAnswer, "uses" | "hasAllUses"> {
    const wanted = new Set(principals);
    const found: pb.PermissionUse[] = [];
    let hasAllUses = !this.#uses.hasForgotten;
    for (const { client, clientId, host, uses } of this.#uses.all()) {
      const [principal = ANONYMOUS] = this.namesInRules({ ...client, peer: host });
      if (!wanted.has(principal) && !wanted.has(WILDCARD_PRINCIPAL)) continue;
      hasAllUses &&= uses.isComplete;
      for (const [type, byOperation] of uses.lastMs)
        for (const [operation, byName] of byOperation)
          for (const [resource, lastMs] of byName) {
            const permission = {
              ...accessQuestionOf({ principal, peer: host }, operation, type, resource),
              host,
              prefixed: false,
              deny: false,
            };
            if (this.wouldAllow(caller, "describe", type, resource)) found.push({ permission, clientId, lastMs: Math.floor(lastMs) });
            else hasAllUses = false;
          }
    }
    return { uses: found, hasAllUses };
  }

  /** Like {@link allowsQuietly}, but does not count as a use of the permission. */
  wouldAllow(context: RequestingClient, operation: AccessOperation, type: ResourceType, name: string): boolean {
    if (!this.hasAuthorizer || isBroker(context.principal)) return true;
    const { acls } = this.#image;
    const decisions = this.#cache.decisionsFor(acls, context, resourceTypes[type]);
    const code = accessOperations[operation];
    const cached = decisions.get(name, code);
    if (cached !== undefined) return cached;
    const { allowed } = decideAccess(acls, this.#policy, accessQuestionOf(context, operation, type, name));
    decisions.set(name, code, allowed);
    return allowed;
  }

  /** Whether there can be a resource of this type on which the client may do this operation (KIP-679). A denial is not logged. */
  allowsAnyResource(context: RequestingClient, operation: AccessOperation, type: ResourceType): boolean {
    return !this.hasAuthorizer || decideAny(this.#image.acls, this.#policy, accessQuestionOf(context, operation, type, ""));
  }

  /** The operations that the client may perform on the resource, as a bit field of Kafka's ACL operations (KIP-430). */
  authorizedOperations(context: RequestingClient, type: ResourceType, name: string): number {
    let bits = 0;
    for (const operation of operationsOn[type])
      if (this.wouldAllow(context, operation, type, name)) bits |= 1 << accessOperations[operation];
    return bits;
  }

  /**
   * What the controllers must know about a consumer that subscribes with a pattern, so that they can decide which of the matching topics it
   * may see.
   * @returns undefined for a client that may see every topic
   */
  patternSubscriberOf(context: RequestingClient): pb.Reader | undefined {
    const { principal, peer, kafkaPrincipal } = context;
    const name = principal ?? ANONYMOUS;
    if (!this.hasAuthorizer || isSuperUser(this.#policy.superUsers, { principal: name, alias: kafkaPrincipal })) return undefined;
    const [firstName = name] = this.namesInRules(context);
    return { principal: firstName, host: hostOf(peer), seesWithoutRule: this.#policy.allowWithoutAcl };
  }

  /**
   * The names by which ACLs may refer to the client: its principal and its Kafka principal; none for an anonymous client. The first name
   * should be the one that has rights, because the controllers store only that name in their log.
   * So the principal comes first, unless the ACLs and super.users mention only the Kafka principal.
   */
  namesInRules({ principal, kafkaPrincipal }: RequestingClient): readonly string[] {
    if (principal === null) return [];
    if (kafkaPrincipal === undefined) return [principal];
    const isMentioned = (name: string): boolean => this.#policy.superUsers.has(name) || this.#image.acls.hasRulesFor(name);
    return !isMentioned(principal) && isMentioned(kafkaPrincipal) ? [kafkaPrincipal, principal] : [principal, kafkaPrincipal];
  }

  /** The error for a client that may not do this; null if it may. The text does not tell whether the resource exists. */
  denialError(context: RequestingClient, operation: AccessOperation, type: ResourceType, name: string): ProtocolError | null {
    if (this.allows(context, operation, type, name)) return null;
    const principal = context.principal ?? ANONYMOUS;
    // Over Kafka's protocol, the client reads the details from this text.
    return new ProtocolError(errorByResourceType[type], `${principal} may not ${operation} ${type} "${name}"`, {
      details: { missingPermission: { principal, operation, resourceType: type, resource: name } },
    });
  }

  /**
   * Explains whether the requesting client itself is authorized, and why. An empty resource name stands for any resource of this type, and
   * `*` for all of them.
   */
  explainForCaller(
    { principal, kafkaPrincipal, peer }: RequestingClient,
    { operation, resourceType, resource }: AuthorizationRequest,
  ): pb.ExplainAccessAnswer {
    const name = principal ?? ANONYMOUS;
    if (isBroker(principal)) return { allowed: true, reason: "A broker may do everything", acl: undefined, caller: name };
    const question = {
      principal: name,
      alias: kafkaPrincipal,
      host: hostOf(peer),
      operation,
      resourceType,
      resource: resource || WILDCARD,
    };
    if (resource === "" && decideAny(this.#image.acls, this.#policy, question))
      return { allowed: true, reason: `${name} may do this on some resources of this type`, acl: undefined, caller: name };
    // If no resource is named and none is allowed, the denial is explained for the resource `*`.
    const explained = { ...this.explain(question), caller: name };
    if (resource !== WILDCARD || !this.hasAuthorizer || !explained.allowed || decideAll(this.#image.acls, this.#policy, question))
      return explained;
    // The ACL is not named, because it would tell the name of a hidden resource.
    const reason = `ACLs keep some of the resources from ${name}. An administrator can list them with: ottla acl list`;
    return { allowed: false, reason, acl: undefined, caller: name };
  }

  /**
   * Explains whether the principal in the question is authorized, and why. Without an authorizer, the reason says what the ACLs would
   * decide.
   */
  explain(question: AuthorizationRequest): pb.ExplainAccessAnswer {
    const { acls } = this.#image;
    const verdict = decideAccess(acls, this.#policy, question);
    // If the question names no host, the note mentions an ACL for one particular host that would reverse the decision.
    const reason = explainVerdict(question, verdict) + hostExceptionNote(acls, question, verdict);
    const acl = verdict.acl ?? undefined;
    if (this.hasAuthorizer) return { allowed: verdict.allowed, reason, acl, caller: undefined };
    return {
      allowed: true,
      reason: `Everybody may do everything, because authorizer.class.name is not set. If it were set: ${reason}`,
      acl,
      caller: undefined,
    };
  }
}

function accessQuestionOf(
  { principal, kafkaPrincipal, peer }: RequestingClient,
  operation: AccessOperation,
  type: ResourceType,
  resource: string,
): AuthorizationRequest {
  return {
    principal: principal ?? ANONYMOUS,
    alias: kafkaPrincipal,
    host: hostOf(peer),
    operation: accessOperations[operation],
    resourceType: resourceTypes[type],
    resource,
  };
}
