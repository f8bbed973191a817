// The gateway serves the web console and the HTTP API of a node, or of `ottla console`.

export type { Caller } from "./callers.ts";
export { Gateway } from "./gateway.ts";
export type { LoggedIn } from "./http/log-in.ts";
export { judgeCluster } from "./judge-cluster.ts";
export { RegistryRequests } from "./registry/registry-requests.ts";
export { StandaloneConsole } from "./standalone-console.ts";
