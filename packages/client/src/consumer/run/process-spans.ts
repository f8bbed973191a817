import type { ExactlyOnceSettings } from "./settings.ts";
import { OpenTransaction } from "../../producer/transactions/open-transaction.ts";
import type { Delivered, Telemetry } from "../../telemetry/telemetry.ts";

/** Makes each call of the callback of `runExactlyOnce` a process span. */
export function withProcessSpans(settings: ExactlyOnceSettings, telemetry: Telemetry, group: string | null): ExactlyOnceSettings {
  return {
    ...settings,
    callback: (next, tx) =>
      telemetry.process(next as Delivered, { group }, () => {
        const result = settings.callback(next, tx);
        // Waiting for a returned `tx.send` would cost a round trip for each record. The commit waits for it, and reports its error.
        return settings.each === "record" && tx instanceof OpenTransaction && tx.lastOperation === result ? undefined : result;
      }),
  };
}
