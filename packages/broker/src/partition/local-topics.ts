import type { ClusterImage, Topic } from "@ottla/metadata";
import type { Uuid } from "@ottla/protocol";
import type { NodeConfig, TopicSettings } from "@ottla/settings";
import { TopicMetrics } from "./topic-metrics.ts";
import { effectiveSettings } from "./settings.ts";

/** The settings and metrics of a topic on this broker. */
export interface LocalTopic {
  readonly metrics: TopicMetrics;
  /** The same object as long as no setting has changed, so that partitions can compare it by identity. */
  settings: TopicSettings;
  /** The settings as text, to notice a change. */
  settingsKey: string;
}

/** The topics of which this broker holds partitions. All partitions of a topic share its settings and its metrics. */
export class LocalTopics {
  readonly #config: NodeConfig;
  readonly #image: ClusterImage;
  readonly #topics = new Map<Uuid, LocalTopic>();

  constructor(config: NodeConfig, image: ClusterImage) {
    this.#config = config;
    this.#image = image;
  }

  /** Finds or adds a topic, and updates its settings from the metadata image. */
  getOrAdd(topic: Topic): LocalTopic {
    const settings = effectiveSettings(this.#config, this.#image, topic);
    const settingsKey = JSON.stringify(settings);
    let local = this.#topics.get(topic.id);
    if (local === undefined) this.#topics.set(topic.id, (local = { metrics: new TopicMetrics(topic.name), settings, settingsKey }));
    if (local.settingsKey !== settingsKey) Object.assign(local, { settings, settingsKey });
    return local;
  }

  /** @returns the topic's name, if it was known */
  delete(topicId: Uuid): string | undefined {
    const name = this.#topics.get(topicId)?.metrics.topic;
    this.#topics.delete(topicId);
    return name;
  }

  metrics(): Iterable<TopicMetrics> {
    return [...this.#topics.values()].map(({ metrics }) => metrics);
  }
}
