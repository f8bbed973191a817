import { Ottla } from "@ottla/client";
import { type AnswerFault, BrokerCluster, type ImitatedCluster } from "@ottla/testbed";
import { expect } from "vitest";

/** One broker that imitates Kafka, with a client that speaks Kafka's protocol. Results are checked over gRPC. */
export class ImitatedKafka implements AsyncDisposable {
  readonly cluster: BrokerCluster;
  readonly client: Ottla;
  #topics = 0;

  private constructor(cluster: BrokerCluster) {
    this.cluster = cluster;
    this.client = new Ottla({ bootstrap: cluster.bootstrap, protocol: "kafka", logger: false });
  }

  static async start(imitate: ImitatedCluster): Promise<ImitatedKafka> {
    return new ImitatedKafka(await BrokerCluster.start(1, { "auto.create.topics.enable": false }, null, imitate));
  }

  /** @returns the name of the new topic */
  async createTopic(partitions = 1, configs: Record<string, string> = {}): Promise<string> {
    const name = `topic-${++this.#topics}`;
    await this.cluster.ottla.admin().createTopic({ name, partitions, configs });
    return name;
  }

  inject(api: string, fault: AnswerFault, times = 1): void {
    this.cluster.faults.add({ api, fault, times, topic: null, clientId: null });
  }

  /** The committed values of a topic. */
  async values(topic: string): Promise<string[]> {
    const values: string[] = [];
    await using consumer = this.cluster.ottla.consumer({ assign: [topic], until: "end" });
    for await (const { value } of consumer) values.push(String(value));
    return values;
  }

  /** Waits for the markers of transactions, which come after the commit is confirmed. The order does not count. */
  async expectValues(topic: string, expected: readonly string[]): Promise<void> {
    await expect.poll(async () => (await this.values(topic)).toSorted(), { interval: 15 }).toEqual(expected.toSorted());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await this.cluster[Symbol.asyncDispose]();
  }
}
