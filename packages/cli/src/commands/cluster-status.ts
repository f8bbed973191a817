import { Command } from "commander";
import { type ClusterView, fetchClusterView, summarizeCluster } from "@ottla/client/internal";
import { MissingRightError } from "../acls/missing-right.ts";
import { repeatedFlags } from "../connection/repeated-flags.ts";
import { damageNotice } from "../damage/damage-notice.ts";
import { clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { showJson } from "../output/show.ts";
import { outageStatusText } from "./cluster-status-outage.ts";
import { statusColumns, statusText } from "./cluster-status-text.ts";

export function clusterStatusCommand(context: CommandContext): Command {
  return new Command("status")
    .description("health in one line, then what is wrong, nodes, controllers, disks")
    .option(
      "--exit-code",
      "exit with 1 if the cluster is unhealthy, or a failed request or a missing permission prevents the check; for scripts",
      false,
    )
    .addHelpText("after", `\n${statusColumns}`)
    .action(async (options: { bootstrap?: string; timeout: string; json: boolean; exitCode: boolean }) => {
      const cluster = clusterOptions(options, context);
      // This command prints its own, fuller report when the controllers are unavailable, so we turn off the warning of `withClient`.
      await withClient({ ...cluster, explainsOutage: false }, async (ottla) => {
        const view = await fetchClusterView(ottla.admin(), { signal: context.signal });
        const status = summarizeCluster(view, Date.now());
        const connectionFlags = repeatedFlags(options, cluster);
        if (cluster.json)
          await showJson(context.terminal, { ...status, ...view.cluster, quorum: view.quorum, directories: view.directories });
        else if (view.outage) await context.terminal.write(outageStatusText(view.outage, view, connectionFlags));
        else await context.terminal.write(statusText(status, view, connectionFlags) + damageNotice(view, connectionFlags));
        if (options.exitCode && status.healthy === false) throw new Error("The cluster is not healthy");
        if (options.exitCode && view.missingRights.length > 0) throw missingRightsError(view);
        if (options.exitCode && status.healthy === null)
          throw new Error(`Cannot determine whether the cluster is healthy: ${status.unchecked.join(", ")}`);
      });
    });
}

export function missingRightsError({ missingRights, principal }: ClusterView): Error {
  return new MissingRightError(`Cannot determine whether the cluster is healthy: ${missingRights.join("; ")}`, principal);
}
