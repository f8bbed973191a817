import type { Clock, Logger } from "@ottla/host";
import { ottlaCommand } from "@ottla/protocol";
import type { Traits } from "@ottla/client/internal";
import type { Delivery, Send } from "./delivery.ts";

/** A topic is reported as stuck once a send to it has been pending for this long, which is longer than a leader election takes. */
const STUCK_MS = 15_000;
const CHECK_MS = 5_000;

/** Wraps a `Delivery`, which sends and commits a program's output, so that it logs an error, at most once per transaction,
 * if a topic accepts no records for a long time. A stuck topic blocks the whole program. */
export function withStuckTopicErrors(delivery: Delivery, program: string, clock: Clock, logger: Logger, traits: Traits): Delivery {
  return {
    ...delivery,
    async commit(work) {
      /** The sends in flight, the oldest first. */
      const inFlight = new Set<{ readonly topic: string; readonly sinceMs: number }>();
      const tracked =
        (send: Send): Send =>
        (topic, records) => {
          const sending = { topic, sinceMs: clock.monotonicMs() };
          inFlight.add(sending);
          const sent = send(topic, records);
          const end = (): void => void inFlight.delete(sending);
          sent.then(end, end);
          return sent;
        };
      const check = (): void => {
        const [first] = inFlight;
        if (first === undefined || clock.monotonicMs() - first.sinceMs < STUCK_MS) {
          timer = clock.after(CHECK_MS, check);
          return;
        }
        const { topic } = first;
        const what = `the program is blocked, because "${topic}" has accepted no records for ${STUCK_MS / 1_000} s`;
        const advice = traits.isAlwaysOttla
          ? `${ottlaCommand("topic describe", [topic])} shows why`
          : "check that its partitions have a leader and min.insync.replicas";
        logger.error({ program, topic }, `${what}; ${advice}`);
      };
      let timer = clock.after(CHECK_MS, check);
      try {
        await delivery.commit((send, sendChanges) => work(tracked(send), tracked(sendChanges)));
      } finally {
        timer.cancel();
      }
    },
  };
}
