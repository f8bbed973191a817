import { formatAddress } from "@ottla/protocol";
import { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import type { WireEvent } from "../wire/message-decoder.ts";

interface Options {
  listen: string;
  to: string;
  full: boolean;
  follow: boolean;
}

export function debugCommand(context: CommandContext): Command {
  return new Command("debug").addCommand(wireCommand(context));
}

function wireCommand({ terminal, signal, runsUntilStopped }: CommandContext): Command {
  return new Command("wire")
    .description("a proxy that prints each Kafka request and response; works with any Kafka server")
    .requiredOption("--to <list>", "the server, host:port; if several are given, the first that accepts the connection is used")
    .option("--listen <address>", "where clients connect, host:port; port 0 picks a free one", "127.0.0.1:19092")
    .option("--full", "print the fields of each message as JSON, too", false)
    .option("--follow", "rewrite the addresses of brokers in responses to ports of this proxy, so that clients keep using the proxy", false)
    .addHelpText(
      "after",
      "\n  ottla debug wire --to localhost:9092 --follow\n  kcat -b localhost:19092 -L\n\nOne line per message: time, connection, direction, API, version, correlation id, client id, size; for a response also its latency. Nothing is changed on\nthe way, except addresses with --follow. Without it clients connect to the addresses that brokers advertise and bypass the proxy. Ctrl-C ends it.",
    )
    .action(async ({ listen, to, full, follow }: Options) => {
      runsUntilStopped(); // makes Ctrl-C exit with code 0
      const targets = to.split(",").map((text) => addressOf("--to", text.trim(), 1));
      const listenAt = addressOf("--listen", listen, 0);
      const { WireProxy } = await import("../wire/proxy.ts");
      let written: Promise<void> = Promise.resolve();
      const ended = new Promise<void>((resolve, reject) => {
        signal.addEventListener("abort", () => resolve(), { once: true });
        // A failed write, such as to a closed pipe, ends the command.
        const print = (event: WireEvent): void => {
          written = written.then(() => terminal.write(line(event, full)));
          written.catch(reject);
        };
        WireProxy.start({ listen: listenAt, targets, follow, print }).then((proxy) => {
          terminal.error(`Listening on ${formatAddress(proxy.address)}, forwarding to ${targets.map(formatAddress).join(", ")}\n`);
          signal.addEventListener("abort", () => void proxy.close(), { once: true });
        }, reject);
      });
      await ended;
      await written;
    });
}

/** @throws UsageError naming the option and what it takes */
function addressOf(option: string, text: string, minPort: number): { host: string; port: number } {
  // Matches host:port, or [address]:port for IPv6.
  const [, bracketed, plain, digits] = /^(?:\[([^\]]+)\]|([^:\s]+)):(\d{1,5})$/.exec(text) ?? [];
  const host = bracketed ?? plain;
  const port = Number(digits);
  if (host === undefined || !(port >= minPort && port <= 65_535))
    throw new UsageError(`${option} is "${text}"; it takes host:port, such as localhost:9092, with a port from ${minPort} to 65535`);
  return { host, port };
}

function line(event: WireEvent, full: boolean): string {
  const head = `${new Date().toISOString().slice(11, 23)} #${event.connection}`;
  if (event.kind === "note") return `${head} ${event.text}\n`;
  const { api, version, correlationId, clientId, bytes, durationMs, fields, problem } = event;
  const parts = [
    event.kind === "request" ? "->" : "<-",
    `${api} v${version}`,
    `id ${correlationId}`,
    ...(event.kind === "request" ? [`client ${clientId === null ? "null" : JSON.stringify(clientId)}`] : []),
    `${bytes} bytes`,
    ...(durationMs === undefined ? [] : [`${durationMs.toFixed(1)} ms`]),
    ...(problem === undefined ? [] : [`UNREADABLE: ${problem}`]),
  ];
  const body = full && fields !== undefined ? `\n  ${JSON.stringify(fields, shorten)}` : "";
  return `${head} ${parts.join("  ")}${body}\n`;
}

/** Replacer for JSON.stringify: shows only the size of records and other bytes. */
function shorten(_: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return `<${value.length} bytes>`;
  return typeof value === "bigint" ? String(value) : value;
}
