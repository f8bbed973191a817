import { UsageError } from "../../exit-codes.ts";
import type { CommandContext } from "../../invocation.ts";

const TIMEOUT_MS = 10_000;

/** Emulates `curl -f URL`, with which the health checks of Redpanda's containers ask its admin port. */
export async function curl(args: readonly string[], { terminal, signal }: CommandContext): Promise<void> {
  const [url = "-", ...others] = args.filter((word) => !/^(-[fsS]+|--fail|--silent|--show-error)$/.test(word));
  if (url.startsWith("-") || others.length > 0)
    throw new UsageError("Ottla's curl only makes the request of a health check: curl [-f] [-s] [-S] URL");
  const options = { redirect: "manual", signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]) } as const;
  const response = await fetch(url.includes("://") ? url : `http://${url}`, options).catch((cause: unknown) => {
    throw new Error(`${url} does not respond`, { cause });
  });
  const body = await response.bytes();
  if (response.status >= 400 && args.some((word) => /^(-[sS]*f|--fail)/.test(word)))
    throw new Error(`${url} responds with status ${response.status}`);
  await terminal.write(body);
}
