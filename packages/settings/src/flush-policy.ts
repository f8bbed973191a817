import { InvalidValue, type Setting } from "./setting.ts";

/**
 * When the log of a partition is synced to the disk. `commit`: before records are acknowledged. `interval`: at least every `ms`
 * milliseconds. `os`: never explicitly; the operating system writes it back.
 */
export type FlushPolicy = { readonly kind: "commit" } | { readonly kind: "os" } | { readonly kind: "interval"; readonly ms: number };

const maxIntervalMs = 86_400_000;
const allowed = `commit, os, or interval:<ms> with 1 to ${maxIntervalMs} milliseconds, such as interval:1000`;

export function flushPolicy(options: { default: FlushPolicy; doc: string }): Setting<FlushPolicy> {
  return {
    type: "string",
    default: options.default,
    allowed,
    doc: options.doc,
    parse(text) {
      const trimmed = text.trim();
      if (trimmed === "commit" || trimmed === "os") return { kind: trimmed };
      const ms = Number(/^interval:(\d{1,8})$/.exec(trimmed)?.[1]);
      if (!(ms >= 1 && ms <= maxIntervalMs)) throw new InvalidValue(`must be ${allowed}`);
      return { kind: "interval", ms };
    },
    format: (policy) => (policy.kind === "interval" ? `interval:${policy.ms}` : policy.kind),
  };
}

/** The weakest policy that meets Kafka's limits on unsynced records and on their age. No policy counts records, so any count means `commit`. */
export function flushPolicyOfKafka({
  messages,
  ms,
}: {
  readonly messages?: string | undefined;
  readonly ms?: string | undefined;
}): FlushPolicy {
  const isLimit = (text: string | undefined): boolean => Number(text) < Number.MAX_SAFE_INTEGER;
  if (isLimit(messages) || Number(ms) < 1) return { kind: "commit" };
  return isLimit(ms) ? { kind: "interval", ms: Math.min(Number(ms), maxIntervalMs) } : { kind: "os" };
}

export function isStricter(one: FlushPolicy, other: FlushPolicy): boolean {
  const unsyncedMs = (policy: FlushPolicy): number => (policy.kind === "interval" ? policy.ms : policy.kind === "commit" ? 0 : Infinity);
  return unsyncedMs(one) < unsyncedMs(other);
}
