import { expect, test } from "vitest";
import type { BrokerSession } from "../server/broker-session.ts";
import { WaitingCommands } from "./waiting-commands.ts";

/** What a broker is told, in order. */
function session(): { told: string[]; session: BrokerSession } {
  const told: string[] = [];
  const replies = {
    reply: ({ sequence, waiting }: { sequence: number; waiting: boolean }) => void told.push(`${sequence} ${waiting ? "waits" : "done"}`),
    requestResend: (sequence: number) => void told.push(`${sequence} ready`),
  };
  return { told, session: replies as unknown as BrokerSession };
}

test("a broker is told that a command is ready only after it was told to wait", () => {
  const waiting = new WaitingCommands();
  const { told, session: broker } = session();
  const early = waiting.add("brokers", broker, 1, 0);
  const late = waiting.add("brokers", broker, 2, 0);
  late();
  waiting.notifyChanged("brokers");
  early();
  expect(told).toEqual(["2 waits", "2 ready", "1 waits", "1 ready"]);
});

test("a command that its broker sends again and again is kept once", () => {
  const waiting = new WaitingCommands();
  const { told, session: broker } = session();
  for (let sequence = 1; sequence <= 100; sequence++) {
    waiting.add("assignment", broker, sequence, sequence * 2_000)();
    waiting.expire(sequence * 2_000);
  }
  expect(waiting.count).toBeLessThanOrEqual(10);
  told.length = 0;
  waiting.notifyChanged("assignment");
  expect(told.at(-1)).toBe("100 ready");
});
