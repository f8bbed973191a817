import { withDerivedDefaults } from "./derived-defaults.ts";
import { accessSettings } from "./node/access.ts";
import { clusterSettings } from "./node/cluster.ts";
import { networkSettings } from "./node/network.ts";
import { groupSettings } from "./node/groups.ts";
import { logSettings } from "./node/logs.ts";
import { remoteStorageSettings } from "./node/remote-storage.ts";
import { saslSettings } from "./node/sasl.ts";
import { tlsSettings } from "./node/tls.ts";
import type { ListenerSettings } from "./per-listener.ts";
import type { ValuesOf } from "./setting.ts";

/** Every setting of a node. The dotted name is derived from the key: `logSegmentBytes` is log.segment.bytes. */
export const nodeSettings = {
  ...clusterSettings,
  ...networkSettings,
  ...tlsSettings,
  ...logSettings,
  ...remoteStorageSettings,
  ...groupSettings,
  ...accessSettings,
  ...saslSettings,
} as const;

/** The configuration of a node. Durations are in milliseconds, sizes in bytes. */
export interface NodeConfig extends ValuesOf<typeof nodeSettings> {
  /** Settings that apply to one listener instead of the general ones, by its name in lower case. Read them with `configOfListener`. */
  readonly ofListeners: ReadonlyMap<string, ListenerSettings>;
  /**
   * Whether the HTTP API requires a login, and the listener for nodes rejects every peer, because another listener requires a login and
   * nobody has set their own protocol.
   */
  readonly inheritsLogin: { readonly http: boolean; readonly node: boolean };
  /** Whether nobody has set log.retention.ms, in any unit. */
  readonly hasDefaultRetention: boolean;
  /** Whether nobody has set log.cleaner.delete.retention.ms. */
  readonly hasDefaultDeleteRetention: boolean;
}

export type NodeKey = keyof typeof nodeSettings;

export function nodeDefaults(): NodeConfig {
  const defaults = Object.fromEntries(
    Object.entries(nodeSettings).map(([key, setting]) => [key, setting.default]),
  ) as unknown as NodeConfig;
  return withDerivedDefaults({ ...defaults, ofListeners: new Map(), hasDefaultRetention: true, hasDefaultDeleteRetention: true });
}
