import { Ottla } from "@ottla/client";
import { expect, test, vi } from "vitest";
import { initialConnection } from "./initial-connection.ts";

test("once connected, a command prints its client's errors, except NO_BROKER_ANSWERS, which it reports itself", async () => {
  let printed = "";
  const terminal = { interactive: false, write: async () => {}, error: (text: string) => void (printed += text) };
  const context = { terminal, env: {}, signal: new AbortController().signal, runsUntilStopped: () => {} };
  const { logger, connect } = initialConnection({ bootstrap: ["localhost:9093"], security: {}, json: false, timeoutMs: 1_000, context });
  await using ottla = new Ottla({ bootstrap: "localhost:9093", logger });
  vi.spyOn(ottla, "connect").mockResolvedValue();
  logger.error({}, "no broker has answered yet");
  await connect(ottla);
  logger.error({ code: "NO_BROKER_ANSWERS" }, "no broker answers any more");
  logger.error({}, 'the last offsets of group "g" were not stored');
  expect(printed).toBe('Warning: the last offsets of group "g" were not stored\n');
});
