import { assert, type pb, type Uuid } from "@ottla/protocol";
import type { Acls } from "./access/acls.ts";
import type { Credentials } from "./access/credentials.ts";
import type { Quotas } from "./access/quotas.ts";
import { clusterFacts, ClusterTables } from "./cluster-tables.ts";
import { Facts } from "./facts/facts.ts";
import { areSettingsInitial } from "./facts/group-settings.ts";
import type { Topic } from "./facts/topics.ts";
import { ChangeCollector, type ImageChange } from "./image-change.ts";
import { metadataVersions } from "./metadata-version.ts";
import type { SchemaCatalog } from "./schemas/catalog.ts";

/** The data of an image: the latest metadata record for each key (`facts`), and the inherited lookup tables over them. */
class Content extends ClusterTables {
  readonly facts = new Facts<ClusterTables>(clusterFacts, this);

  replay(records: readonly pb.MetadataRecord[], changed: ChangeCollector): void {
    for (const { record } of records)
      for (const change of this.facts.changesOf(record)) {
        this.facts.apply(change);
        changed.add(change);
      }
  }
}

/**
 * The metadata of the cluster according to the controllers' log up to {@link index}. Deltas change the image in place, so objects that were
 * read from it may change too. The index never decreases.
 */
export class ClusterImage {
  #content = new Content();
  #index = 0;
  #term = 0;
  #controllerId = -1;
  /**
   * A snapshot that is arriving in several parts. It replaces the current content when it is complete. `parts` counts those received so
   * far.
   */
  #incoming: { readonly index: number; readonly content: Content; parts: number } | null = null;

  /** The last entry of the controllers' log that the image includes, 0 before the first delta. */
  get index(): number {
    return this.#index;
  }

  get term(): number {
    return this.#term;
  }

  /** The node id of the leading controller, -1 while there is none. */
  get controllerId(): number {
    return this.#controllerId;
  }

  get clusterId(): string | null {
    return this.#content.cluster?.clusterId ?? null;
  }

  get voters(): readonly pb.Voter[] {
    return this.#content.voters;
  }

  get brokers(): ReadonlyMap<number, pb.BrokerRecord> {
    return this.#content.brokers;
  }

  get features(): ReadonlyMap<string, number> {
    return this.#content.features;
  }

  /** The level of `metadata.version`; the newest one while the image is still empty. */
  get metadataVersion(): number {
    return this.features.get("metadata.version") ?? metadataVersions.max;
  }

  /** Deleted topics whose logs may still exist on the named brokers. */
  get deletedTopics(): ReadonlyMap<Uuid, pb.DeletedTopicRecord> {
    return this.#content.deletedTopics;
  }

  /** Ended transactions whose markers are not yet written to all their partitions. By producer id. */
  get markers(): ReadonlyMap<number, pb.MarkersRecord> {
    return this.#content.markers;
  }

  /** The access control rules. */
  get acls(): Acls {
    return this.#content.acls;
  }

  get credentials(): Credentials {
    return this.#content.credentials;
  }

  get quotas(): Quotas {
    return this.#content.quotas;
  }

  get schemas(): SchemaCatalog {
    return this.#content.schemas;
  }

  /** Null until the controllers have claimed an object store. */
  get backup(): pb.BackupRecord | null {
    return this.#content.backup;
  }

  /** The latest balance; null if there has been none. */
  get balance(): pb.Balance | null {
    return this.#content.balance;
  }

  /** The pointer to a partition's copy in the object store; undefined if it has none. */
  remoteLog(topicId: Uuid, partition: number): pb.RemoteLogRecord | undefined {
    return this.#content.remoteLogs.get(topicId, partition);
  }

  /** The cluster's defaults for topic settings. They override a node's own configuration, and a topic's settings override them. */
  brokerDefaults(): ReadonlyMap<string, string> {
    return this.#content.brokerDefaults;
  }

  /** The dynamic settings of one broker. */
  brokerConfigs(nodeId: number): ReadonlyMap<string, string> {
    return this.#content.brokerConfigs.of(String(nodeId));
  }

  /** The settings of one group. */
  groupConfigs(group: string): ReadonlyMap<string, string> {
    return this.#content.groupConfigs.of(group);
  }

  /** The groups whose settings an administrator has changed, even if they have no members yet. */
  groupsWithConfigs(): Iterable<string> {
    return [...this.#content.groupConfigs.names()].filter((group) => !areSettingsInitial(this.#content, group));
  }

  topic(id: Uuid): Topic | undefined {
    return this.#content.topics.get(id);
  }

  topicByName(name: string): Topic | undefined {
    return this.#content.topics.byName(name);
  }

  topics(): Iterable<Topic> {
    return this.#content.topics.all();
  }

  get topicCount(): number {
    return this.#content.topics.count;
  }

  /** Applies a delta, or one part of a snapshot.
   * @returns what has changed
   * @throws Error for a record type that this version does not know, or a delta older than the image */
  apply(delta: pb.MetadataDelta): ImageChange {
    assert(delta.index >= this.#index, `a delta ends at index ${delta.index}, but the image is already at ${this.#index}`);
    if (delta.snapshot) return this.#applySnapshot(delta);
    this.#incoming = null; // An ordinary delta cancels an incomplete snapshot.
    const change = new ChangeCollector(/* snapshot */ false);
    this.#content.replay(delta.records, change);
    this.#advance(delta);
    return change;
  }

  /** The image as records. Applied to an empty image, they create an equal one. */
  *records(): Iterable<pb.MetadataRecord> {
    for (const record of this.#content.facts.all().values()) yield { record };
  }

  #applySnapshot(delta: pb.MetadataDelta): ImageChange {
    const incoming = delta.part === 0 || !this.#incoming ? { index: delta.index, content: new Content(), parts: 0 } : this.#incoming;
    assert(
      delta.part === incoming.parts && delta.index === incoming.index,
      `part ${delta.part} of the image at index ${delta.index} came after ${incoming.parts} parts of the one at ${incoming.index}`,
    );
    this.#incoming = incoming;
    incoming.parts++;
    const { content } = incoming;
    // Discard the changes that this part collects: the last part reports the whole image as changed.
    content.replay(delta.records, new ChangeCollector(/* snapshot */ true));
    // Until the last part, the visible content stays the same, so return an empty change.
    if (!delta.complete) return new ChangeCollector(/* snapshot */ false);
    const former = this.#content;
    this.#content = content;
    this.#incoming = null;
    this.#advance(delta);
    return snapshotChange(former, content);
  }

  #advance(delta: pb.MetadataDelta): void {
    this.#index = delta.index;
    this.#term = delta.term;
    this.#controllerId = delta.controllerId;
  }
}

/** The change to report when a snapshot has replaced the content: everything counts as changed. */
function snapshotChange(former: Content, content: Content): ImageChange {
  const change = new ChangeCollector(/* snapshot */ true);
  for (const { id } of content.topics.all()) change.topics.add(id);
  for (const { id } of former.topics.all()) if (!content.topics.get(id)) change.deleted.add(id);
  for (const id of [...former.brokers.keys(), ...content.brokers.keys()]) change.brokers.add(id);
  for (const id of [...former.markers.keys(), ...content.markers.keys()]) change.markers.add(id);
  change.configs = true;
  change.access = true; // ACLs, credentials and quotas
  return change;
}
