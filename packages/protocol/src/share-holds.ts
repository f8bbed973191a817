// The words with which the command, the console and the log say what keeps a topic beyond its retention.
import { ottlaCommand } from "./shell.ts";

/** The topic setting in which brokers store until when the topic's delayed jobs are due. */
export const DELAYED_JOBS_UNTIL = "delayed.jobs.until.ms";

/** JavaScript cannot format a later time. */
const LAST_DATE_MS = 8.64e15;

/** Why a topic is kept beyond its retention, the most pressing first. */
export const shareHoldReasons = ["no-workers", "other-topics", "behind", "no-group", "paused", "delayed-jobs"] as const;

export interface ShareHold {
  /** Empty if no share group is the cause. */
  readonly group: string;
  readonly topic: string;
  readonly reason: (typeof shareHoldReasons)[number];
  /** The topic's {@link DELAYED_JOBS_UNTIL}, if that is the cause. */
  readonly dueMs?: number;
}

/** Delayed jobs are old by design, and a pause ends by itself. */
export function holdNeedsAttention({ reason }: Pick<ShareHold, "reason">): boolean {
  return reason !== "delayed-jobs" && reason !== "paused";
}

/** Keeps the most pressing hold of each group and topic, and sorts the most pressing first. */
export function distinctHolds(holds: readonly ShareHold[]): ShareHold[] {
  const distinct = new Map<string, ShareHold>();
  for (const wanted of shareHoldReasons)
    for (const hold of holds) {
      const key = `${hold.topic} ${hold.group}`;
      if (hold.reason === wanted && !distinct.has(key)) distinct.set(key, hold);
    }
  return [...distinct.values()];
}

/** @returns a text, and the command with which it ends, if there is one */
export function describeHold(
  { group, topic, reason, dueMs }: ShareHold,
  flags: readonly string[] = [],
): { text: string; command: string | null } {
  if (dueMs !== undefined) {
    // oxlint-disable-next-line no-restricted-globals -- This formats a given time, and reads no clock.
    const due = new Date(Math.min(dueMs, LAST_DATE_MS)).toISOString();
    return {
      text: `Topic ${topic} is kept beyond the default retention for delayed jobs that are due by ${due}, and no worker reads it. Start a worker. To give up those jobs instead:`,
      command: ottlaCommand("topic alter", [topic], ["--delete", DELAYED_JOBS_UNTIL, ...flags]),
    };
  }
  const keeps = `Share group "${group}" keeps topic ${topic} beyond the default retention`;
  switch (reason) {
    case "no-workers":
      return {
        text: `${keeps}: it has unfinished jobs, and no workers. Start a worker. If the group is no longer needed, delete it, which gives up its jobs:`,
        command: ottlaCommand("group delete", [group], flags),
      };
    case "other-topics":
      return {
        text: `${keeps}: it has unfinished jobs there, and its workers read only other topics. To give up those jobs, stop the workers and run:`,
        command: ottlaCommand("group delete", [group], ["--topic", topic, ...flags]),
      };
    case "behind":
      return {
        text: `${keeps}: its workers have not finished jobs that are older than that. To see what is left:`,
        command: ottlaCommand("group describe", [group], flags),
      };
    case "paused":
      return {
        text: `The retention of topic ${topic} is paused until the time in its setting retention.paused.until.ms, which a restore sets. Then its expired records are deleted. To end the pause now:`,
        command: ottlaCommand("topic alter", [topic], ["--delete", "retention.paused.until.ms", ...flags]),
      };
    case "no-group":
    case "delayed-jobs":
      return { text: `${keeps} for its delayed jobs.`, command: null };
  }
}

/** {@link describeHold} as one line. */
export function holdLine(hold: ShareHold, flags: readonly string[] = []): string {
  const { text, command } = describeHold(hold, flags);
  return command === null ? text : `${text} ${command}`;
}
