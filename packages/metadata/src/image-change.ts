import { pb, uuidFromBytes, type Uuid } from "@ottla/protocol";
import { groupSettingOf } from "./facts/group-settings.ts";
import type { Change } from "./facts/facts.ts";

/** The parts of the cluster's metadata image that a delta has changed, so that listeners need to look only at those. */
export interface ImageChange {
  /**
   * Whether the whole image was replaced. `topics` then names all topics, `brokers` all old and new brokers, and `deleted` the topics that
   * only the old image had.
   */
  readonly snapshot: boolean;
  /** Topics that are new or whose partitions or settings changed. */
  readonly topics: ReadonlySet<Uuid>;
  /** Deleted topics. */
  readonly deleted: ReadonlySet<Uuid>;
  readonly brokers: ReadonlySet<number>;
  /** The ids of producers whose entry in `ClusterImage.markers` has changed: the transaction markers that are still to be written. */
  readonly markers: ReadonlySet<number>;
  /** Whether the defaults for all topics (`ClusterImage.brokerDefaults`) or the dynamic settings of a broker have changed. */
  readonly configs: boolean;
  /** Whether ACLs, credentials of users or quotas have changed. */
  readonly access: boolean;
}

/** Builds an {@link ImageChange} from the changes of single metadata records. */
export class ChangeCollector implements ImageChange {
  readonly snapshot: boolean;
  readonly topics = new Set<Uuid>();
  readonly deleted = new Set<Uuid>();
  readonly brokers = new Set<number>();
  readonly markers = new Set<number>();
  configs = false;
  access = false;

  constructor(snapshot: boolean) {
    this.snapshot = snapshot;
  }

  add({ before, after }: Change): void {
    // A fact is the latest metadata record under a key. `before` is null for a new key, and `after` for a removed one.
    const fact = after ?? before;
    switch (fact?.case) {
      case "broker":
        this.brokers.add(fact.value.nodeId);
        return;
      case "topic": {
        const id = uuidFromBytes(fact.value.topicId);
        if (after) {
          this.topics.add(id);
        } else {
          this.topics.delete(id);
          this.deleted.add(id);
        }
        return;
      }
      case "partition":
        this.topics.add(uuidFromBytes(fact.value.topicId));
        return;
      case "config":
        if (fact.value.resourceType === pb.ResourceType.RESOURCE_TOPIC) this.topics.add(fact.value.resource as Uuid);
        else if (!groupSettingOf(fact.value)) this.configs = true;
        return;
      case "markers":
        this.markers.add(fact.value.producerId);
        return;
      case "acl":
      case "credential":
      case "quota":
        this.access = true;
        return;
      default:
    }
  }
}
