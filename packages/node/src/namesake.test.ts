import type { Controller } from "@ottla/controller";
import { memoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { machineSettings, machines, start, voterSettings } from "./cluster.test.kit.ts";
import { Node, type Settings } from "./node.ts";

/** How a fourth machine may be started with the id of one of three: what it knows of them. */
const ways: Record<string, (others: string, it: string) => Settings> = {
  "a broker that is told of the others": (others) => ({ "controller.quorum.bootstrap.servers": others }),
  "a broker that is told of the very node": (_, it) => ({ "controller.quorum.bootstrap.servers": it }),
  "both roles, told of the others": (others) => ({ "process.roles": "controller,broker", "controller.quorum.bootstrap.servers": others }),
  "both roles, told of the very node": (_, it) => ({ "process.roles": "controller,broker", "controller.quorum.bootstrap.servers": it }),
  "both roles, and its list of voters": () => ({ "controller.quorum.voters": "1@node-1:9095,2@node-2:9095,3@node-3:9095" }),
};

test.each(Object.entries(ways).flatMap(([way, settings]) => [true, false].map((leading) => ({ way, settings, leading }))))(
  "a second process with a controller's node id fails to start, and the cluster stays healthy: $way, leader $leading",
  { tags: "slow" },
  async ({ settings, leading }) => {
    const hosts = machines();
    const { clock } = hosts[0];
    const controllers: Controller[] = [];
    const nodes = await clock.run(
      Promise.all(
        hosts.map((host, at) =>
          Node.start({
            host,
            config: voterSettings(at + 1, 3),
            logger: silentLogger,
            inspector: { controller: (controller) => void (controllers[at] = controller) },
          }),
        ),
      ),
    );
    const leader = 1 + controllers.findIndex(({ status }) => status.role === "leader");
    const nodeId = leading ? leader : 1 + (leader % 3);
    const others = [1, 2, 3].filter((id) => id !== nodeId).map((id) => `node-${id}:9095`);
    const config = { ...machineSettings(4), "node.id": nodeId, ...settings(others.join(","), `node-${nodeId}:9095`) };
    const second = start(memoryHost({ seed: 4, beside: hosts[0], hostName: "node-4" }), config);
    await expect(clock.run(second)).rejects.toThrow(
      new RegExp(`ode\\.id=${nodeId}.*give|Node ${nodeId} is already connected, from node-${nodeId}.*give each node its own id`),
    );
    expect(clock.monotonicMs()).toBeLessThan(15_000);
    expect(nodes.map(({ health }) => health)).toEqual(nodes.map(() => ({ live: true, serving: true, ready: true, reasons: [] })));
    await clock.run(Promise.all(nodes.map((node) => node.close())));
  },
);
