import type { Attributes, Host } from "@ottla/host";
import type { LogDirectory } from "@ottla/log";
import { type ClusterImage, metadataVersions } from "@ottla/metadata";
import { type pb, type Uuid, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import { PROTOCOL_VERSIONS } from "../versions.ts";

/** How this broker identifies itself: by its node id, its log directory, and an id of this start of the process (its incarnation). */
export class Identity {
  /** The damaged logs that were found at startup. */
  damagedReplicas: pb.DamagedReplica[] = [];
  /** The ids of earlier incarnations that may still be registered with the controllers. */
  #formerIncarnations: readonly Uuid[] = [];
  readonly #nodeId: number;
  readonly #rack: string;
  readonly #version: string;
  readonly #directory: LogDirectory;
  readonly #image: ClusterImage;
  readonly #incarnation: Uuid;
  readonly #clusterId: string | null;

  constructor(
    options: {
      readonly host: Host;
      readonly config: NodeConfig;
      readonly nodeId: number;
      readonly version: string;
      readonly clusterId: string | null;
    },
    directory: LogDirectory,
    image: ClusterImage,
  ) {
    this.#nodeId = options.nodeId;
    this.#rack = options.config.brokerRack;
    this.#version = options.version;
    this.#clusterId = options.clusterId;
    this.#directory = directory;
    this.#image = image;
    this.#incarnation = uuidFromBytes(options.host.random.uuid());
  }

  /** Records this incarnation on disk. Must be called before the broker registers. */
  async recordIncarnation(): Promise<void> {
    this.#formerIncarnations = await this.#directory.beginIncarnation(this.#incarnation);
  }

  /** Call this when the broker is registered. */
  onRegistered(): void {
    this.#directory.incarnationRegistered();
  }

  /** The attributes with which this broker opens sessions to other nodes. */
  get attributes(): Attributes {
    const clusterId = this.#image.clusterId ?? this.#clusterId;
    return {
      "ottla-protocol": `${PROTOCOL_VERSIONS.min}-${PROTOCOL_VERSIONS.max}`,
      ...(clusterId === null ? {} : { "ottla-cluster-id": clusterId }),
      "ottla-node-id": String(this.#nodeId),
      "ottla-directory-id": this.#directory.directoryId,
      "ottla-incarnation": this.#incarnation,
    };
  }

  /** Builds the command that registers this broker with the controllers. */
  registration(endpoints: pb.Endpoint[]): pb.RegisterCommand {
    return {
      nodeId: this.#nodeId,
      incarnation: uuidToBytes(this.#incarnation),
      directoryId: uuidToBytes(this.#directory.directoryId),
      endpoints,
      rack: this.#rack,
      version: this.#version,
      metadataVersionMin: metadataVersions.min,
      metadataVersionMax: metadataVersions.max,
      cleanShutdownEpoch: this.#directory.cleanShutdown?.brokerEpoch ?? 0,
      damaged: this.damagedReplicas,
      formerIncarnations: this.#formerIncarnations.map((each) => uuidToBytes(each)),
    };
  }
}
