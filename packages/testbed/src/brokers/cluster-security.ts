import { randomBytes } from "node:crypto";
import { Authority } from "@ottla/certificates";
import type { SecurityOptions } from "@ottla/client";
import type { Settings } from "@ottla/node";

/** The credentials with which clients log in. */
export interface Logins {
  /** The certificate of the CA that has signed the brokers' certificates, in PEM. */
  readonly ca: string;
  /** By user name. */
  readonly passwords: Readonly<Record<string, string>>;
}

/** The super user that the test cluster's own client logs in as. */
export const ADMINISTRATOR = "ottla-test";
const CERTIFICATE_DAYS = 1;
const PASSWORD_BYTES = 12;

/** The certificates and passwords that are generated for one test cluster. */
export class ClusterSecurity {
  readonly logins: Logins;
  readonly #authority: Authority;

  private constructor(authority: Authority, users: readonly string[]) {
    this.#authority = authority;
    // Everybody and the subjects of certificates have rights, but no password.
    const names = [ADMINISTRATOR, ...users.map((user) => user.replace(/^User:/, "")).filter((user) => !/^\*$|[=,]/.test(user))];
    const passwords = Object.fromEntries(names.map((name) => [name, randomBytes(PASSWORD_BYTES).toString("hex")]));
    this.logins = { ca: authority.certificate, passwords };
  }

  static async create(users: readonly string[]): Promise<ClusterSecurity> {
    return new ClusterSecurity((await Authority.create()).authority, users);
  }

  /** The security options for the test cluster's own client. */
  get administrator(): SecurityOptions {
    const { ca, passwords } = this.logins;
    return { tls: { ca }, user: ADMINISTRATOR, password: passwords[ADMINISTRATOR] };
  }

  async settingsOf(nodeId: number): Promise<Settings> {
    const { ca, passwords } = this.logins;
    const [certificate = "", key = ""] = (
      await this.#authority.issue({ kind: "node", id: nodeId, hosts: ["localhost", "127.0.0.1", "::1"] }, CERTIFICATE_DAYS)
    ).split(/(?=-----BEGIN PRIVATE KEY)/);
    return {
      "ssl.keystore.type": "PEM",
      "ssl.keystore.certificate.chain": certificate,
      "ssl.keystore.key": key,
      "ssl.truststore.type": "PEM",
      "ssl.truststore.certificates": ca,
      "grpc.security.protocol": "SASL_SSL",
      "listener.security.protocol.map": "PLAINTEXT:SASL_SSL",
      "authorizer.class.name": "acl",
      "super.users": `User:${ADMINISTRATOR}`,
      "sasl.initial.users": Object.entries(passwords)
        .map(([name, password]) => `${name}=${password}`)
        .join(),
    };
  }
}
