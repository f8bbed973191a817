import { type Disk, inspectKeys, messageOf, type OwnCertificate, type TlsKeys } from "@ottla/host";
import type { NodeConfig } from "@ottla/settings";
import { readKeys } from "./read-keys.ts";
import { Revocations } from "./revocations.ts";

/** What has changed since a keystore last read its files. */
interface KeystoreChange {
  /** Whether the certificate, its key or the trusted authorities have changed. */
  readonly hasNewKeys: boolean;
  /** How many connections were closed because the new revocation lists name their certificates; null if the lists are the same. */
  readonly closedConnections: number | null;
}

/** The keys and certificates that some listeners share, as they were when their files were last read. */
export class Keystore {
  /** Null without `ssl.crl.location`. */
  readonly revocations: Revocations | null;
  readonly #disk: Disk;
  readonly #config: NodeConfig;
  #keys: TlsKeys;
  #certificate: OwnCertificate;

  private constructor(disk: Disk, config: NodeConfig, keys: TlsKeys, certificate: OwnCertificate, revocations: Revocations | null) {
    this.#disk = disk;
    this.#config = config;
    this.#keys = keys;
    this.#certificate = certificate;
    this.revocations = revocations;
  }

  /** @param config the effective settings of these listeners
   * @returns null if no certificate is configured
   * @throws Error naming the setting and what is wrong with it */
  static async open(disk: Disk, config: NodeConfig): Promise<Keystore | null> {
    const keys = await readKeys(disk, config);
    const certificate = keys === null ? null : inspect(keys, config);
    if (keys === null || certificate === null) return null;
    const revocations = keys.crls === undefined ? null : new Revocations(keys, config.sslCrlLocation);
    return new Keystore(disk, config, keys, certificate, revocations);
  }

  /** Returns the same object until the files change. */
  get keys(): TlsKeys {
    return this.#keys;
  }

  get certificate(): OwnCertificate {
    return this.#certificate;
  }

  /** Reads the files again, and uses what has changed. After an error the former keys stay in use.
   * @returns null if nothing has changed
   * @throws Error naming the setting and what is wrong with it */
  async refresh(): Promise<KeystoreChange | null> {
    const keys = await readKeys(this.#disk, this.#config);
    if (keys === null) return null;
    const hasNewKeys = !sameKeys(keys, this.#keys);
    const hasNewLists = !sameLists(keys, this.#keys);
    if (!hasNewKeys && !hasNewLists) return null;
    const certificate = inspect(keys, this.#config);
    if (certificate === null) return null;
    const closedConnections = this.revocations?.replace(keys) ?? 0;
    this.#keys = keys;
    this.#certificate = certificate;
    return { hasNewKeys, closedConnections: hasNewLists ? closedConnections : null };
  }
}

/** @returns null for keys that contain only trusted authorities, and no certificate of this node */
function inspect(keys: TlsKeys, { sslKeystoreLocation: location }: NodeConfig): OwnCertificate | null {
  try {
    // The revocation lists are left out: `Revocations` checks them, and its errors name their setting.
    return inspectKeys({ ...keys, crls: [] });
  } catch (error) {
    const named = location === "" ? "ssl.keystore.certificate.chain" : `ssl.keystore.location=${location}`;
    throw new Error(`${named} cannot be used: ${messageOf(error)}`, { cause: error });
  }
}

function sameKeys(one: TlsKeys, other: TlsKeys): boolean {
  const bytes = (keys: TlsKeys): string => (keys.pfx === undefined ? "" : Buffer.from(keys.pfx).toString("base64"));
  return one.cert === other.cert && one.key === other.key && one.ca === other.ca && bytes(one) === bytes(other);
}

function sameLists({ crls: one = [] }: TlsKeys, { crls: other = [] }: TlsKeys): boolean {
  return one.length === other.length && one.every((list, at) => list === other[at]);
}
