// The gateway serves the web console and the HTTP API of a node.

// The sender of a request to the gateway.
export type { Caller } from "./callers.ts";
export { Gateway } from "./gateway.ts";
// The result of a login: the user and the session cookie.
export type { LoggedIn } from "./log-in.ts";
