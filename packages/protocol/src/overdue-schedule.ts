import { ottlaCommand } from "./shell.ts";

/** The words with which the command and the console name an overdue schedule, and the command that removes it. */
export function describeOverdue(
  { name, topic, overdueMs }: { name: string; topic: string; overdueMs: number },
  formatAge: (ms: number) => string,
  flags: readonly string[] = [],
): { text: string; command: string } {
  return {
    text: `Schedule ${name} is overdue by ${formatAge(overdueMs)}: its tick fails (the log of its service says why), or no process runs it. If it was removed on purpose:`,
    command: ottlaCommand("topic delete", [topic], flags),
  };
}
