import type { Admin, QuorumDescription, QuorumMember } from "@ottla/client";
import { Command } from "commander";
import { type ClusterFlags, clusterOptions, type CommandContext, requireGrpc, withClient, withClusterOptions } from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { showJson } from "../output/show.ts";
import { formatDuration } from "../output/size.ts";
import { table } from "../output/table.ts";
import { controllerRecoverCommand } from "./controller-recover.ts";

export function controllerCommand(context: CommandContext): Command {
  return new Command("controller")
    .addCommand(withClusterOptions(listCommand(context)))
    .addCommand(
      voterCommand(context, "add", "add a voter: a node that runs with the controller role and has caught up", (admin, nodeId, call) =>
        admin.addVoter(nodeId, call),
      ),
    )
    .addCommand(voterCommand(context, "remove", "remove a voter from the quorum", (admin, nodeId, call) => admin.removeVoter(nodeId, call)))
    .addCommand(
      voterCommand(context, "replace", "make a node that lost its directory a voter again, with its new directory", (admin, nodeId, call) =>
        admin.replaceVoter(nodeId, call),
      ),
    )
    .addCommand(controllerRecoverCommand(context));
}

function listCommand(context: CommandContext): Command {
  return new Command("list")
    .description("list the controllers: which leads, which vote, and how far behind each is")
    .action(async (options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const quorum = await ottla.admin().describeQuorum({ signal: context.signal });
        if (cluster.json) return showJson(context.terminal, quorum);
        await context.terminal.write(
          `Controller ${quorum.leaderId} leads term ${quorum.term}; committed up to ${quorum.commitIndex}${quorum.firstIndex < 0 ? "" : `, kept from ${quorum.firstIndex}`}\n`,
        );
        await context.terminal.write(memberTable(quorum.members, quorum));
      });
    });
}

/** Builds a subcommand that changes the voters with `send`, and prints the resulting members. */
function voterCommand(
  context: CommandContext,
  name: string,
  description: string,
  send: (admin: Admin, nodeId: number, call: { signal: AbortSignal }) => Promise<QuorumMember[]>,
): Command {
  return withClusterOptions(new Command(name))
    .description(description)
    .argument("<id>", "the node's node.id")
    .action(async (id: string, options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      const nodeId = parseWholeNumber("ID", id, 0);
      await withClient(cluster, async (ottla) => {
        if (name !== "remove") await requireGrpc(ottla, `ottla controller ${name}`);
        const members = await send(ottla.admin(), nodeId, { signal: context.signal });
        if (cluster.json) return showJson(context.terminal, members);
        await context.terminal.write(memberTable(members, null));
      });
    });
}

/** Formats the controllers as a table. Without `quorum` the leader is unknown and is shown as a voter. */
export function memberTable(members: readonly QuorumMember[], quorum: QuorumDescription | null): string {
  const newestIndex = Math.max(quorum?.commitIndex ?? 0, ...members.map(({ matchIndex }) => matchIndex));
  return table(
    [
      { title: "CONTROLLER", align: "right" },
      { title: "ROLE" },
      { title: "ADDRESS" },
      { title: "INDEX", align: "right" },
      { title: "BEHIND", align: "right" },
      { title: "LAST HEARD" },
      { title: "DIRECTORY" },
    ],
    members
      .toSorted((one, other) => one.nodeId - other.nodeId)
      .map((one) => [
        one.nodeId,
        one.nodeId === quorum?.leaderId ? "leader" : one.voter ? "voter" : "learner",
        one.host === "" ? null : `${one.host}:${one.port}`,
        one.matchIndex,
        Math.max(0, newestIndex - one.matchIndex),
        one.nodeId === quorum?.leaderId ? null : one.silentMs < 0 ? "never" : `${formatDuration(one.silentMs)} ago`,
        one.directoryId === "" ? null : one.directoryId,
      ]),
  );
}
