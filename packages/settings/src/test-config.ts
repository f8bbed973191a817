import { withDerivedDefaults } from "./derived-defaults.ts";
import { nodeDefaults, type NodeConfig } from "./node-settings.ts";

/**
 * A configuration for tests: the defaults with free ports and the given overrides. Values are not checked, so that a test can use segments
 * of 100 bytes.
 */
export function testConfig(overrides: Partial<NodeConfig> = {}): NodeConfig {
  const free = [{ host: "127.0.0.1", port: 0 }];
  // `nodeDefaults` has already derived these two. They are emptied so that they are derived again, with the overrides.
  const derived = { processRoles: [], controllerQuorumVoters: [] };
  return withDerivedDefaults({
    ...nodeDefaults(),
    ...derived,
    dataDir: "/data",
    listeners: [{ name: "PLAINTEXT", host: "127.0.0.1", port: 0 }],
    grpcListeners: free,
    httpListeners: free,
    nodeListeners: free,
    ...overrides,
  });
}
