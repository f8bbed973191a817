import { setTimeout as sleep } from "node:timers/promises";
import type { Admin, ClusterEvent } from "@ottla/client";
import { escapeControlCharacters } from "@ottla/protocol";
import { Command } from "commander";
import { explainingControllerOutage } from "../controller-outage.ts";
import { type ClusterFlags, clusterOptions, type ClusterOptions, type CommandContext, requireGrpc, withClient } from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { showJson } from "../output/show.ts";

const POLL_INTERVAL_MS = 1_000;

interface Options extends ClusterFlags {
  follow: boolean;
  limit: string;
  kind?: string;
}

export function clusterEventsCommand(context: CommandContext): Command {
  return new Command("events")
    .description("what happened to the cluster and why: elections, fencings, in-sync changes, truncations, moves")
    .option("-f, --follow", "keep printing new events; with --json one object per line", false)
    .option("-n, --limit <count>", "the number of events, the newest ones", "50")
    .option("--kind <list>", "only of these kinds, such as elected,fenced,isr")
    .action(async (options: Options) => {
      const cluster = clusterOptions(options, context);
      const limit = parseWholeNumber("--limit", options.limit, 1, 100_000);
      const kinds = options.kind === undefined ? null : new Set(options.kind.split(",").map((kind) => kind.trim()));
      const wanted = (events: readonly ClusterEvent[]): ClusterEvent[] => events.filter(({ kind }) => kinds === null || kinds.has(kind));
      await withClient(cluster, async (ottla) => {
        await requireGrpc(ottla, "ottla cluster events");
        const admin = ottla.admin();
        // The limit applies to events of the chosen kinds, so with --kind all events are fetched (limit 0) and filtered first.
        const all = await explainingControllerOutage(ottla, cluster, () =>
          admin.describeEvents({ limit: kinds === null ? limit : 0, signal: context.signal }),
        );
        const events = wanted(all).slice(-limit);
        if (!options.follow && cluster.json) return showJson(context.terminal, events);
        await write(events, cluster, context);
        if (!options.follow) {
          if (events.length === 0) context.terminal.error(`${noEventsMessage(all)}\n`);
          return;
        }
        await follow(admin, all.at(-1)?.number ?? 0, context, (next) => write(wanted(next), cluster, context));
      });
    });
}

/** The message for an empty result. It lists the kinds that did occur, so that the user notices a misspelt --kind. */
function noEventsMessage(all: readonly ClusterEvent[]): string {
  const kinds = [...new Set(all.map(({ kind }) => kind))].toSorted();
  return kinds.length === 0 ? "No events" : `No events of that kind; the kinds that have occurred are ${kinds.join(", ")}`;
}

/** Polls for new events, and goes on polling while the controllers elect a leader: events matter most then. */
async function follow(
  admin: Admin,
  lastEventNumber: number,
  { terminal, signal }: CommandContext,
  onEvents: (events: readonly ClusterEvent[]) => Promise<void>,
): Promise<void> {
  let after = lastEventNumber;
  let failing = false;
  for (;;) {
    await sleep(POLL_INTERVAL_MS, undefined, { signal });
    try {
      const events = await admin.describeEvents({ after, signal });
      after = events.at(-1)?.number ?? after;
      failing = false;
      await onEvents(events);
    } catch (error) {
      if (signal.aborted || !(error instanceof Error) || !("retriable" in error && error.retriable === true)) throw error;
      if (!failing) terminal.error(`ottla: ${error.message}; trying again\n`);
      failing = true;
    }
  }
}

async function write(events: readonly ClusterEvent[], { json }: ClusterOptions, { terminal }: CommandContext): Promise<void> {
  for (const event of events) await terminal.write(json ? `${JSON.stringify(event)}\n` : `${escapeControlCharacters(line(event))}\n`);
}

function line({ timeMs, kind, nodeId, topic, partition, text }: ClusterEvent): string {
  const about = [
    ...(topic === null ? [] : [partition === null ? topic : `${topic}-${partition}`]),
    ...(nodeId === null ? [] : [`node ${nodeId}`]),
  ].join(" ");
  return `${new Date(timeMs).toISOString()}  ${kind.padEnd(10)}  ${about === "" ? "" : `${about}: `}${text}`;
}
