// Brokers silently leave out of their answers what a user may not see. So the console asks once what that is, and every page can say so.
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { type AdminResult, callAdmin, RequestError } from "./api.ts";
import { usePolled } from "./use-polled.ts";
import { type AuthState, couldLogIn } from "./visitor.ts";

/** The name of the cluster in ACLs. */
const CLUSTER_RESOURCE = "kafka-cluster";

export type ListedType = "topic" | "group" | "transactionalId";

/** How many resources of a type the user may see. */
interface Reach {
  /** "unknown" if the cluster has ACLs and does not tell what they hide. */
  readonly extent: "all" | "some" | "none" | "unknown";
  /** Names the permission that would show all. */
  readonly reason?: string;
}

/** What the user may see. */
export interface Sight extends Readonly<Record<ListedType, Reach>> {
  /** Whether the user may describe the cluster: its disks, traffic, events and ACLs. */
  readonly cluster: boolean;
  /** Whether a login would show more. */
  readonly isVisitor: boolean;
}

export function uniformSight(extent: Reach["extent"], cluster: boolean): Sight {
  return { cluster, isVisitor: false, topic: { extent }, group: { extent }, transactionalId: { extent } };
}

/** Undefined while it loads. */
export const SightContext = createContext<Sight | undefined>(undefined);

export function useSight(): Sight | undefined {
  return useContext(SightContext);
}

/** Loads what the user may see, and follows changes of the ACLs. */
export function useLoadedSight(visitor: AuthState | undefined): Sight | undefined {
  const isKafka = visitor?.target?.kind === "kafka";
  const load = async (): Promise<Sight | undefined> => {
    if (visitor === undefined || visitor.mustLogIn || isOpen) return undefined;
    return isKafka ? await askKafka() : await askOttla(couldLogIn(visitor));
  };
  // `ottla console` does not know whether its cluster has an authorizer.
  const isOpen = visitor?.hasRights === false && visitor.target?.isNode !== false;
  // Kafka logs each refusal, so it is asked rarely.
  const everyMs = isKafka ? 600_000 : 30_000;
  const { value, error } = usePolled(load, everyMs, `${visitor?.mustLogIn} ${visitor?.hasRights} ${visitor?.user}`);
  if (isOpen) return uniformSight("all", true);
  return value ?? (error === null ? undefined : uniformSight("unknown", true));
}

async function askOttla(isVisitor: boolean): Promise<Sight> {
  // The empty principal is the calling user. The resource `*` asks for all of a type, and the empty one for at least one.
  const ask = (resourceType: ListedType | "cluster", resource: string): Promise<AdminResult<"explainAccess">> =>
    callAdmin("explainAccess", { principal: "", operation: "describe", resourceType, resource });
  const reachOf = async (type: ListedType): Promise<Reach> => {
    const { allowed, reason } = await ask(type, "*");
    return allowed ? { extent: "all" } : { extent: (await ask(type, "")).allowed ? "some" : "none", reason };
  };
  const [cluster, topic, group, transactionalId] = await Promise.all([
    ask("cluster", CLUSTER_RESOURCE),
    reachOf("topic"),
    reachOf("group"),
    reachOf("transactionalId"),
  ]);
  return { cluster: cluster.allowed, isVisitor, topic, group, transactionalId };
}

/** Kafka's protocol tells only whether there is an authorizer, and whether the user may describe the cluster. */
async function askKafka(): Promise<Sight> {
  try {
    const { enabled } = await callAdmin("describeAcls", { resourceType: "cluster" });
    return uniformSight(enabled ? "unknown" : "all", true);
  } catch (error) {
    if (error instanceof RequestError && error.status === 403) return uniformSight("unknown", false);
    throw error;
  }
}
