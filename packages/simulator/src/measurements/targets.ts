import type { Fault } from "../faults/fault.ts";

/** A limit on the time of recovery after a fault: L1 to L7 of docs/internals/invariants.md. */
export interface RecoveryTarget {
  readonly name: string;
  readonly limitMs: number;
  /**
   * What is measured: the time until the controllers commit in a new term, the time until other nodes lead all partitions of the affected
   * one, the time without a leader of the controllers, or the longest time that a simulated client waited for the acknowledgement of a
   * send.
   */
  readonly what: "next commit" | "led elsewhere" | "without leader" | "longest send";
}

/** On the Kafka transport, a client waits this much longer before it suspects a silent broker, because that may be far away. */
const KAFKA_EXTRA_SILENCE_MS = 3_000;

/**
 * Returns the targets for a single fault in a healthy cluster.
 * @param led whether the affected node led partitions
 * @param isKafka whether the programs speak Kafka's protocol
 * @param quorum the node's role among the controllers; null if the controllers may need this node for a majority, in which case no target
 *   applies
 */
export function targetsOf(
  { kind }: Fault,
  { led, quorum, isKafka }: { led: boolean; quorum: "leader" | "voter" | null; isKafka: boolean },
): RecoveryTarget[] {
  if (quorum === null) return [];
  // If the node was also the controller leader, a new one has to be elected first, so the limits are higher.
  const ledControllers = quorum === "leader";
  const suffix = ledControllers ? ", led the controllers too" : "";
  switch (kind) {
    case "kill":
      return [
        ...(ledControllers ? [{ name: "L1 controller leader killed, next commit", limitMs: 5_000, what: "next commit" as const }] : []),
        ...(led
          ? [
              { name: `L4 killed${suffix}`, limitMs: ledControllers ? 2_000 : 1_000, what: "led elsewhere" as const },
              { name: `L5 longest send, leader killed${suffix}`, limitMs: ledControllers ? 2_000 : 1_000, what: "longest send" as const },
            ]
          : [{ name: "L6 longest send, follower killed", limitMs: 3_000, what: "longest send" as const }]),
      ];
    case "freeze":
    case "isolate":
      return [
        ...(ledControllers ? [{ name: "L2 controller leader silent, next commit", limitMs: 5_000, what: "next commit" as const }] : []),
        ...(led
          ? [
              { name: `L4 silent${suffix}`, limitMs: ledControllers ? 4_000 : 3_000, what: "led elsewhere" as const },
              {
                name: `L5 longest send, leader silent${suffix}${isKafka ? ", Kafka transport" : ""}`,
                limitMs: (ledControllers ? 5_000 : 4_000) + (isKafka ? KAFKA_EXTRA_SILENCE_MS : 0),
                what: "longest send" as const,
              },
            ]
          : []),
      ];
    case "stop":
      return [
        ...(ledControllers
          ? [{ name: "L3 controller leader stopped, time without one", limitMs: 500, what: "without leader" as const }]
          : []),
        ...(led ? [{ name: "L7 longest send, leader stopped", limitMs: 300, what: "longest send" as const }] : []),
      ];
    case "full disk":
      return led
        ? [{ name: "L5 longest send, leader full", limitMs: 1_000, what: "longest send" }]
        : [{ name: "L6 longest send, follower full", limitMs: 1_000, what: "longest send" }];
    case "slow disk":
      return led ? [] : [{ name: "L6 longest send, follower slow", limitMs: 11_000, what: "longest send" }];
    default:
      return [];
  }
}
