import type { Ottla } from "@ottla/client";
import { delay } from "@ottla/host";
import { RestartingProgram, type RestartingProgramOptions } from "./restarting-program.ts";

/** A topic with one partition. */
export const QUEUE_TOPIC = "queue";
export const PURGER_GROUP = "purger";

const PURGE_EVERY_MS = 700;

/** Sends records, commits an offset among them and deletes those below it, as a stream application does with its internal topics. */
export class Purger extends RestartingProgram {
  constructor(options: RestartingProgramOptions) {
    super(options, "purge");
  }

  protected async work(ottla: Ottla): Promise<void> {
    const { host, random, topic } = this.options;
    await using producer = ottla.producer({ lingerMs: 0 });
    while (!this.stopping.aborted) {
      const { offset } = await producer.send(topic, { value: "queued".padEnd(random.below(1_500), "."), partition: 0 });
      await delay(host.clock, random.below(2 * PURGE_EVERY_MS));
      const before = offset + random.below(2);
      await ottla.admin().commitGroupOffsets(PURGER_GROUP, [{ topic, partition: 0, offset: before }]);
      await ottla.admin().deleteRecords([{ topic, partition: 0, before }]);
    }
  }
}
