import { makeDirectories } from "@ottla/host";
import { LocalNode } from "./local-node.ts";
import type { NodePlan } from "./plan.ts";

export type NodeAction = "kill" | "stop" | "restart";

/** The nodes of a cluster on this machine, each in its own process. */
export class LocalCluster implements AsyncDisposable {
  readonly nodes: readonly LocalNode[];
  /** Kills the nodes when this process exits: a node that is suspended (SIGSTOP) would not notice the exit and would stay. */
  readonly #killAll = (): void => {
    for (const node of this.nodes) void node.kill("the process that runs the cluster is exiting");
  };

  private constructor(nodes: readonly LocalNode[]) {
    this.nodes = nodes;
    process.on("exit", this.#killAll);
  }

  /** @param onChange called whenever a node changes its state */
  static async prepare(dataDir: string, plans: readonly NodePlan[], onChange: (node: LocalNode) => void): Promise<LocalCluster> {
    await makeDirectories(dataDir);
    return new LocalCluster(plans.map((plan) => new LocalNode(plan, onChange)));
  }

  /** Starts all nodes; resolves when all are ready.
   * @throws Error with the last log lines of the first node that failed */
  async start(signal: AbortSignal): Promise<void> {
    const aborted = new Promise<never>((_, reject) => signal.addEventListener("abort", () => reject(signal.reason), { once: true }));
    aborted.catch(() => {}); // the error is thrown by the race below
    signal.throwIfAborted();
    const starting = this.nodes.map((node) => node.start());
    const all = Promise.all(starting);
    all.catch(() => {}); // the error is thrown by the race below
    await Promise.race([all, aborted]);
  }

  /** @returns a sentence that says what was done
   * @throws Error when there is no such node, or its state does not allow the action */
  async perform(action: NodeAction, nodeId: number): Promise<string> {
    const node = this.nodes.find(({ plan }) => plan.nodeId === nodeId);
    if (!node)
      throw new Error(`Cannot ${action} node ${nodeId}: this cluster has nodes ${this.nodes.map(({ plan }) => plan.nodeId).join(", ")}`);
    const { state } = node;
    const why = `ottla cluster ${action} ${nodeId}`;
    if (action === "restart") {
      if (state.kind !== "ended") await node.stop(why);
      await node.start();
      return `Node ${nodeId} is ready again`;
    }
    if (state.kind === "ended") throw new Error(`Cannot ${action} node ${nodeId}: it is not running (it ended ${state.how})`);
    if (action === "kill") {
      await node.kill(why);
      return `Node ${nodeId} was killed with SIGKILL`;
    }
    const how = await node.stop(why);
    if (how !== "with exit code 0") throw new Error(`Node ${nodeId} did not shut down cleanly: it ended ${how}`);
    return `Node ${nodeId} was shut down cleanly`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.close()));
    process.off("exit", this.#killAll);
  }
}
