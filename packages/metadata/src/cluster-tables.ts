import type { pb, Uuid } from "@ottla/protocol";
import { Acls } from "./access/acls.ts";
import { Credentials } from "./access/credentials.ts";
import { Quotas } from "./access/quotas.ts";
import { accessFacts } from "./facts/access.ts";
import { balanceFacts } from "./facts/balance.ts";
import { brokerFacts, Brokers } from "./facts/brokers.ts";
import { wholeClusterFacts } from "./facts/cluster.ts";
import { configFacts, ResourceConfigs } from "./facts/configs.ts";
import type { FactHandlers } from "./facts/facts.ts";
import { type InitialSettings, initialSettingsFacts } from "./facts/group-settings.ts";
import { markerFacts } from "./facts/markers.ts";
import { remoteLogFacts, RemoteLogs } from "./facts/remote-logs.ts";
import { schemaFacts } from "./facts/schemas.ts";
import { topicFacts, Topics } from "./facts/topics.ts";
import { SchemaTables } from "./schemas/schema-tables.ts";

/**
 * Lookup tables over the cluster's current metadata records, which are called facts. Brokers read them, and so do the controllers' request
 * handlers.
 */
export class ClusterTables {
  cluster: pb.ClusterRecord | null = null;
  /** The latest change of the voters; null while the cluster still has its initial voters. */
  lastVoterChange: pb.VotersRecord | null = null;
  readonly features = new Map<string, number>();
  readonly brokers = new Brokers();
  readonly topics = new Topics();
  /** The latest balance; null if there has been none. */
  balance: pb.Balance | null = null;
  /** Deleted topics whose logs may still exist on the named brokers. */
  readonly deletedTopics = new Map<Uuid, pb.DeletedTopicRecord>();
  /** Dynamic broker settings by node id. The key "" holds the cluster-wide defaults for topics. */
  readonly brokerConfigs = new ResourceConfigs();
  readonly groupConfigs = new ResourceConfigs();
  /** The share groups whose settings all come from their first member. */
  readonly initialSettings = new Map<string, InitialSettings>();
  /** Ended transactions whose markers are not yet written to all their partitions. By producer id. */
  readonly markers = new Map<number, pb.MarkersRecord>();
  readonly acls = new Acls();
  readonly credentials = new Credentials();
  readonly quotas = new Quotas();
  readonly schemas = new SchemaTables();
  /** Null until the controllers have claimed an object store. */
  backup: pb.BackupRecord | null = null;
  readonly remoteLogs = new RemoteLogs();

  /** The cluster-wide defaults for topic settings. */
  get brokerDefaults(): ReadonlyMap<string, string> {
    return this.brokerConfigs.of("");
  }

  get voters(): readonly pb.Voter[] {
    return this.lastVoterChange?.voters ?? this.cluster?.voters ?? [];
  }
}

/** How each kind of record that brokers receive from the controllers' log is applied to the tables. */
export const clusterFacts = {
  ...wholeClusterFacts,
  ...brokerFacts,
  ...topicFacts,
  ...balanceFacts,
  ...configFacts,
  ...initialSettingsFacts,
  ...markerFacts,
  ...accessFacts,
  ...schemaFacts,
  ...remoteLogFacts,
} satisfies Partial<FactHandlers<ClusterTables>>;

/** Whether brokers get records of this kind. A record of an unknown type counts too, so that brokers report it. */
export function isClusterRecord({ case: kind }: pb.MetadataRecord["record"]): boolean {
  return kind === undefined || kind in clusterFacts;
}
