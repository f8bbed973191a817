import assert from "node:assert";
import { GroupError, type Ottla } from "@ottla/client";

/** What each round adds. The settings that a node with 256 MB keeps of deleted share groups reach their limit after 50 rounds. */
const PER_ROUND = { producers: 20, transactionalIds: 10, groups: 10, shareGroups: 8, topics: 2 };
const PREFIX = "churn-";
const EVENTS = `${PREFIX}events`;
const JOBS = `${PREFIX}jobs`;

/**
 * Careless clients, which use every id only once and clean up as little as they can: producers, transactional ids and consumer groups are
 * abandoned, and so is one share group in each round. The settings of deleted share groups are left behind.
 */
export class Churn {
  readonly #ottla: Ottla;
  #ids = 0;
  #rejections = 0;

  constructor(ottla: Ottla) {
    this.#ottla = ottla;
  }

  get summary(): string {
    return `churn: ${this.#ids} ids used, ${this.#rejections} times at the limit of share groups`;
  }

  async start(): Promise<void> {
    await this.#ottla.admin().createTopics([
      { name: EVENTS, partitions: 4 },
      { name: JOBS, partitions: 1 },
    ]);
  }

  async round(): Promise<void> {
    const times = (length: number, work: () => Promise<void>): Promise<void>[] => Array.from({ length }, work);
    await this.#ottla.admin().deleteTopics((await this.#ottla.admin().listTopics()).filter((name) => name.startsWith(`${PREFIX}topic`)));
    await using producer = this.#ottla.producer();
    await producer.send(JOBS, { value: "job" });
    await Promise.all([
      ...times(PER_ROUND.producers, () => this.#produce(EVENTS)),
      ...times(PER_ROUND.transactionalIds, () => this.#transact()),
      ...times(PER_ROUND.groups, () => this.#consume()),
      ...times(PER_ROUND.topics, () => this.#useTopic()),
    ]);
    for (let count = 0; count < PER_ROUND.shareGroups; count++) {
      const group = await this.#workAndMakeRoom();
      // The last group is deleted, which leaves room for the share groups of other clients.
      if (count > 0) await this.#ottla.admin().deleteGroups([group]);
    }
  }

  #newId(kind: string): string {
    return `${PREFIX}${kind}-${this.#ids++}`;
  }

  async #produce(topic: string): Promise<void> {
    await using producer = this.#ottla.producer();
    await producer.sendAll(
      topic,
      [0, 1, 2, 3].map((partition) => ({ partition, value: "event" })),
    );
  }

  async #transact(): Promise<void> {
    await using producer = this.#ottla.producer({ transactionalId: this.#newId("transaction") });
    await producer.transaction((transaction) => transaction.send(EVENTS, { value: "event" }));
  }

  async #consume(): Promise<void> {
    await using consumer = this.#ottla.consumer({ group: this.#newId("group"), topics: [JOBS], offsetReset: "earliest", count: 1 });
    for await (const { value } of consumer) assert.equal(String(value), "job");
  }

  async #useTopic(): Promise<void> {
    const name = this.#newId("topic");
    await this.#ottla.admin().createTopic({ name, partitions: 4, configs: { "retention.ms": "86400000" } });
    await this.#produce(name);
  }

  /** Runs a job in a new share group. At the limit it does what the error says: it deletes the abandoned groups. */
  async #workAndMakeRoom(): Promise<string> {
    try {
      return await this.#work();
    } catch (error) {
      if (!(error instanceof GroupError) || error.error !== "GROUP_MAX_SIZE_REACHED") throw error;
      this.#rejections += 1;
      const admin = this.#ottla.admin();
      await admin.deleteGroups((await admin.listGroups()).flatMap(({ group }) => (group.startsWith(`${PREFIX}workers`) ? group : [])));
      return this.#work();
    }
  }

  async #work(): Promise<string> {
    const shareGroup = this.#newId("workers");
    const done = new AbortController();
    await using worker = this.#ottla.consumer({ shareGroup, topics: [JOBS] });
    await worker.run({ signal: done.signal, eachRecord: () => done.abort() });
    return shareGroup;
  }
}
