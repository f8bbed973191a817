import type { Admin } from "@ottla/client";
import { type Clock, delay, messageOf } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import { Violation } from "../invariants/violation.ts";

/** The virtual time in which a balance must end once the cluster is healed (L20 in docs/internals/invariants.md). */
export const BALANCED_WITHIN_MS = 90_000;

interface Options {
  readonly clock: Clock;
  readonly limitMs: number;
  /** The brokers that must be within one replica of each other in every topic; null if an operator has placed replicas. */
  readonly evenOn: readonly number[] | null;
}

/** Waits for the balance that a new broker has started, and checks that the broker has its share.
 * @throws Violation */
export async function awaitShare(admin: Admin, { clock, limitMs, evenOn }: Options): Promise<void> {
  const untilMs = clock.monotonicMs() + limitMs;
  const whyNotBalanced = async (): Promise<string | null> => {
    const progress = await admin.describeBalance();
    if (progress?.phase !== "finished") return `the balance is ${JSON.stringify(progress)}`;
    if (evenOn === null) return null;
    for (const { name, partitions } of await admin.describeTopics()) {
      // A balance that starts by itself moves no partition that has only one replica.
      if (partitions.some(({ replicas }) => replicas.length === 1)) continue;
      const counts = evenOn.map((nodeId) => partitions.filter(({ replicas }) => replicas.includes(nodeId)).length);
      if (Math.max(...counts) - Math.min(...counts) > 1) return `the brokers have ${counts.join(", ")} replicas of ${name}`;
    }
    return null;
  };
  for (;;) {
    const why = await whyNotBalanced().catch((error: unknown) => {
      if (error instanceof ProtocolError) return messageOf(error);
      throw error;
    });
    if (why === null) return;
    if (clock.monotonicMs() > untilMs) throw new Violation("L20", `${limitMs} ms after healing the new broker lacks its share: ${why}`);
    await delay(clock, 500);
  }
}
