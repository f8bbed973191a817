import { READ_ONLY_CONSOLE } from "./admin/read-only.ts";
import { unexpectedFailure } from "./http/reply.ts";

/** What the page learns about the cluster of `ottla console`. */
export interface Standalone {
  readonly kind: "ottla" | "kafka";
  /** The name of the context, or the address. */
  readonly name: string;
  readonly hasRegistry: boolean;
  /** The options with which another `ottla` command reaches the same cluster and registry, quoted for a shell. They hold no secrets. */
  readonly flags: { readonly cluster: string; readonly registry: string };
}

/** All that differs between the gateway of a node and that of `ottla console`. */
export interface Target {
  /** For the page. */
  readonly description: Omit<Standalone, "flags"> & { readonly isNode: boolean };
  /** Whether callers log in, and may make the calls of client.proto. */
  readonly servesCalls: boolean;
  /** Whether all callers have the same permissions, so that they can share responses. */
  readonly hasOneCaller: boolean;
  /** A remote cluster may be down, so a shutdown does not wait for its responses. */
  readonly isRemote: boolean;
  readonly texts: Readonly<Record<"self" | "stopping" | "readOnly" | "fewerFollowers" | "unexpected", string>>;
}

export const NODE_TARGET: Target = {
  description: { kind: "ottla", name: "", hasRegistry: true, isNode: true },
  servesCalls: true,
  hasOneCaller: false,
  isRemote: false,
  texts: {
    self: "This node",
    stopping: "This node is stopping; ask another one",
    readOnly: "the HTTP API of this node is read-only (http.api.read.only)",
    fewerFollowers: "ask another node",
    unexpected: unexpectedFailure.message,
  },
};

export function consoleTarget(cluster: Standalone): Target {
  return {
    description: { ...cluster, isNode: false },
    servesCalls: false,
    hasOneCaller: true,
    isRemote: true,
    texts: {
      self: "ottla console",
      stopping: "ottla console is stopping",
      readOnly: READ_ONLY_CONSOLE,
      fewerFollowers: "close some tabs",
      unexpected: "The request failed unexpectedly; the terminal of ottla console says more",
    },
  };
}
