import { isOnNetwork, loginListener } from "./derived-security.ts";
import { checkListeners } from "./listener-checks.ts";
import type { NodeConfig, NodeKey } from "./node-settings.ts";
import { warnOfOpenListeners } from "./open-listeners.ts";
import { checkSasl } from "./sasl-checks.ts";

/** Checks combinations of settings.
 * @param configs the configuration before and after `withDerivedSecurity`
 * @param problem called for each invalid combination, with the setting to change */
export function checkCombinations(
  { given, config }: { given: NodeConfig; config: NodeConfig },
  problem: (key: NodeKey, text: string) => void,
  warn: (text: string) => void,
): void {
  checkRoles(config, problem);
  const largestBatch = config.grpcMaxMessageBytes - 65_536;
  if (config.messageMaxBytes > largestBatch) {
    problem(
      "messageMaxBytes",
      `must be at most ${largestBatch}, 64 KiB below grpc.max.message.bytes=${config.grpcMaxMessageBytes}; raise grpc.max.message.bytes or lower this setting`,
    );
  }
  if (config.queuedMaxRequestBytes < config.grpcMaxMessageBytes) {
    problem(
      "queuedMaxRequestBytes",
      `must be at least grpc.max.message.bytes=${config.grpcMaxMessageBytes}, or the largest request could never be read`,
    );
  }
  if (config.controllerElectionTimeoutMs < 2 * config.controllerHeartbeatIntervalMs) {
    problem(
      "controllerElectionTimeoutMs",
      `must be at least twice controller.heartbeat.interval.ms=${config.controllerHeartbeatIntervalMs}`,
    );
  }
  if (config.brokerSessionTimeoutMs < 2 * config.brokerHeartbeatIntervalMs) {
    problem("brokerSessionTimeoutMs", `must be at least twice broker.heartbeat.interval.ms=${config.brokerHeartbeatIntervalMs}`);
  }
  for (const [key, peer] of [
    ["advertisedListeners", "client"],
    ["grpcAdvertisedListeners", "client"],
    ["nodeAdvertisedListeners", "node"],
    ["controllerQuorumBootstrapServers", "node"],
  ] as const) {
    const wildcard = config[key].find(({ host }) => isWildcard(host));
    if (wildcard) problem(key, `names ${wildcard.host}, which no ${peer} can connect to; specify a host that ${peer}s can reach`);
  }
  for (const { nodeId, address } of config.controllerQuorumVoters) {
    if (isWildcard(address.host))
      problem("controllerQuorumVoters", `names ${address.host} for node ${nodeId}, which no node can connect to; specify that node's host`);
  }
  // A listener that inherits its security from another has the same mistakes. Checking `given` reports each of them once, under the
  // setting that the user has written.
  checkListeners(given, problem, warn);
  checkSasl(config, problem, warn);
  checkNodeSecurity(config, problem);
  warnOfOpenListeners(config, warn);
}

/** Nodes cannot log in to each other with a password, so node.listeners cannot inherit a login. With peers, the operator must choose. */
function checkNodeSecurity(config: NodeConfig, problem: (key: NodeKey, text: string) => void): void {
  const hasPeers =
    config.controllerQuorumVoters.some(({ nodeId }) => nodeId !== config.nodeId) ||
    config.controllerQuorumBootstrapServers.length > 0 ||
    !config.processRoles.includes("broker") ||
    // If the only voter has a host name, its listener is on the network by default. Otherwise somebody has opened it for other nodes.
    (isOnNetwork(config.nodeListeners) && !isOnNetwork(config.controllerQuorumVoters.map(({ address }) => address)));
  if (!config.inheritsLogin.node || !hasPeers) return;
  problem(
    "nodeSecurityProtocol",
    `lets whoever reaches node.listeners read records and create users, although the listener ${loginListener(config)?.name} requires a login; create certificates with \`ottla cert\` and set it to SSL (docs/operations/security.md), or set it to PLAINTEXT if only the nodes can reach that port`,
  );
}

/** Checks that the roles of this node agree with the list of voters, and that a broker-only node is told where to find the controllers. */
function checkRoles(config: NodeConfig, problem: (key: NodeKey, text: string) => void): void {
  const { nodeId, processRoles, controllerQuorumVoters: voters, controllerQuorumBootstrapServers: servers } = config;
  const isVoter = voters.some((voter) => voter.nodeId === nodeId);
  if (processRoles.includes("controller")) return;
  if (isVoter)
    problem(
      "processRoles",
      `does not include controller, but controller.quorum.voters names node ${nodeId}; add the role or remove the node from the list`,
    );
  else if (voters.length === 0 && servers.length === 0)
    problem(
      "processRoles",
      "has only the broker role, so this node needs controllers: list some in controller.quorum.bootstrap.servers, or the voters in controller.quorum.voters",
    );
}

function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}
