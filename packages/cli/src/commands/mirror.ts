import { Command } from "commander";
import type { CommandContext } from "../invocation.ts";
import type { RouteFlags } from "../mirror/connect.ts";
import type { FinishFlags, StartFlags } from "../mirror/copy.ts";
import type { StatusFlags } from "../mirror/reports.ts";
import { collectRepeated } from "../option-values.ts";

export function mirrorCommand(context: CommandContext): Command {
  const mirror = new Command("mirror").addHelpText(
    "after",
    "\n  ottla mirror start  --from old:9092 --to new:9093\n  ottla mirror status --from old:9092 --to new:9093\n  ottla mirror finish --from old:9092 --to new:9093",
  );
  const add = (name: string, description: string): Command => withRouteOptions(mirror.command(name).description(description));

  withCopyOptions(add("start", "copy topics, group offsets, schemas, ACLs and quotas, and follow them until it is stopped"))
    .option("--metrics <address>", "serve /metrics for Prometheus at this port of localhost, or at host:port")
    .addHelpText(
      "after",
      "\nIt keeps no files, so stop and start it at will. Consumers can read the copies; producers get a retriable error until `finish`.",
    )
    .action(async (flags: StartFlags) => (await import("../mirror/copy.ts")).startMirror(flags, context));
  withJson(add("status", "show the lag of each topic, which groups can move, and what blocks the finish"))
    .option("--no-acls", "do not compare ACLs and quotas")
    .addHelpText(
      "after",
      "\nIt exits with 1 if a topic has stopped, or the source may have records or topics that the finish has not copied.",
    )
    .action(async (flags: StatusFlags) => (await import("../mirror/reports.ts")).showStatus(flags, context));
  withJson(add("verify", "compare every copied record on both sides"))
    .addHelpText("after", "\nIt exits with 1 if records differ or cannot be compared.")
    .action(async (flags: RouteFlags) => (await import("../mirror/reports.ts")).showVerification(flags, context));
  withJson(withCopyOptions(add("finish", "copy the rest, wait until the source is quiet, and make the topics writable")))
    .option(
      "--quiet-for <duration>",
      "how long nothing must have been written to the source; by default twice the longest pause between a topic's last records, and at least 5s",
    )
    .option("--wait <duration>", "stop waiting after this time", "10min")
    .option(
      "--accept-loss",
      "fail over without the source: records that are not copied yet are lost, so a transaction may have its records in some partitions but not in others",
      false,
    )
    .action(async (flags: FinishFlags) => (await import("../mirror/copy.ts")).finishMirror(flags, context));
  withJson(add("back", "copy what Kafka lacks back to it, and translate the offsets of stopped groups"))
    .addHelpText(
      "after",
      "\nEach run copies what is new, and nothing twice. Run it once under load, and again after the applications have stopped:\n  ottla mirror back --from new:9093 --to old:9092",
    )
    .action(async (flags: RouteFlags) => (await import("../mirror/reports.ts")).goBack(flags, context));
  return mirror;
}

function withRouteOptions(command: Command): Command {
  return command
    .option("--from <list>", "brokers of the source, host:port[,host:port…]")
    .option("--from-context <name>", "instead, a connection saved with ottla context add, for TLS or a login")
    .option("--to <list>", "brokers of the target")
    .option("--to-context <name>", "instead, a saved connection")
    .option("--topics <pattern>", "only topics whose whole name matches this regular expression, may be repeated", collectRepeated, [])
    .option("--exclude <pattern>", "leave out such topics, may be repeated", collectRepeated, [])
    .option("--exclude-groups <pattern>", "leave out such groups, may be repeated", collectRepeated, [])
    .option("--timeout <ms>", "how long one request may take", "30000");
}

function withCopyOptions(command: Command): Command {
  return command
    .option("--from-registry <url>", "the source's schema registry; default: that of --from-context, if it has one")
    .option("--to-registry <url>", "the target's, such as http://new:9094/registry; default: that of --to-context")
    .option("--no-acls", "do not copy ACLs and quotas")
    .option("--rate <bytes>", "bytes a second to read from the source, such as 20MiB; default: no limit");
}

function withJson(command: Command): Command {
  return command.option("--json", "print JSON, for programs", false);
}
