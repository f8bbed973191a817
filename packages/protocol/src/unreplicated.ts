import { ottlaCommand } from "./shell.ts";

/** The words with which the command and the console name a topic that has one replica, and the command that fixes it. */
export function describeUnreplicated(topic: string, flags: readonly string[] = []): { text: string; command: string } {
  return {
    text: `Topic ${topic} has one replica, so one lost disk loses its records. To keep them on three brokers:`,
    command: ottlaCommand("topic alter", [topic], ["--replication-factor", "3", ...flags]),
  };
}
