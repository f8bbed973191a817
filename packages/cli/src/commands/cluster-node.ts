import { join } from "node:path";
import { Command } from "commander";
import type { CommandContext } from "../invocation.ts";
import { parseAmount, parseWholeNumber } from "../option-values.ts";
import { requestAction } from "../local-cluster/control.ts";
import { defaultClusterDirectory } from "../local-cluster/control-file.ts";
import type { NodeAction } from "../local-cluster/local-cluster.ts";

const descriptions: Record<NodeAction, string> = {
  kill: "kill one node of a local cluster (`ottla cluster start`) with SIGKILL",
  stop: "cleanly shut down one node of a local cluster (`ottla cluster start`)",
  restart: "restart one node of a local cluster (`ottla cluster start`), or start it if it is stopped",
};

/** Completes the sentence "Waiting for node 1 to …". */
const goals: Record<NodeAction, string> = { kill: "exit", stop: "exit", restart: "exit and be ready again" };
const NOTICE_AFTER_MS = 2_000;

/** Builds `ottla cluster kill|stop|restart ID`, which sends the action to an `ottla cluster start` that runs in another terminal. */
export function clusterNodeCommand(action: NodeAction): (context: CommandContext) => Command {
  return (context) =>
    new Command(action)
      .description(descriptions[action])
      .argument("<id>", "the node")
      .option("--data-dir <path>", "the directory that was given to ottla cluster start", defaultClusterDirectory)
      .option("--timeout <ms>", "how long to wait for it", "60000")
      .action(async (id: string, { dataDir, timeout }: { dataDir: string; timeout: string }) => {
        const request = {
          dataDir,
          action,
          nodeId: parseWholeNumber("The node", id, 0),
          timeoutMs: parseAmount("--timeout", timeout, "milliseconds", 1, 86_400_000),
        };
        await context.terminal.write(`${await perform(request, context)}\n`);
      });
}

interface Request {
  readonly dataDir: string;
  readonly action: NodeAction;
  readonly nodeId: number;
  readonly timeoutMs: number;
}

async function perform({ dataDir, action, nodeId, timeoutMs }: Request, { terminal, signal }: CommandContext): Promise<string> {
  const more = `${join(dataDir, `node-${nodeId}.log`)} says more`;
  const notice = setTimeout(() => terminal.error(`Waiting for node ${nodeId} to ${goals[action]}; ${more}\n`), NOTICE_AFTER_MS);
  const timedOut = new AbortController();
  const deadline = setTimeout(
    () => timedOut.abort(new Error(`Node ${nodeId} did not ${goals[action]} within ${timeoutMs} ms, but the action continues; ${more}`)),
    timeoutMs,
  );
  try {
    return await requestAction(dataDir, action, nodeId, AbortSignal.any([signal, timedOut.signal]));
  } finally {
    clearTimeout(notice);
    clearTimeout(deadline);
  }
}
