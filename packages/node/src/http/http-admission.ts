import { Access, Authentication, AuthenticationFailed, type Broker, type ClientWarnings, clusterAuthorizationError } from "@ottla/broker";
import type { Controller } from "@ottla/controller";
import { Acls, requiredRights } from "@ottla/metadata";
import { clientAuthOf, speaksTls } from "@ottla/settings";
import type { NodeEnvironment } from "../roles.ts";
import type { HttpClient, Refusal } from "./http-listener.ts";
import { readTokenKeys } from "./read-token-keys.ts";

/**
 * Authenticates and authorizes requests for /metrics: the user needs the DESCRIBE permission on the cluster. A node without a broker gets
 * the credentials and ACLs from its controller.
 */
export class HttpAdmission {
  readonly #broker: () => Broker | null;
  readonly #controllerAuthentication: Authentication;
  readonly #access: Access;
  readonly #requiresCertificate: boolean;

  constructor(
    { host, loaded, logger }: NodeEnvironment,
    clientWarnings: ClientWarnings,
    broker: () => Broker | null,
    controller: () => Controller | null,
  ) {
    const { clock, random, deriveKey } = host;
    const { config } = loaded;
    this.#requiresCertificate = speaksTls(config.httpSecurityProtocol) && clientAuthOf(config, "http") === "required";
    this.#broker = broker;
    // `Access` reads the ACLs from the metadata image; this object stands in for the image.
    const image = {
      get acls(): Acls {
        return broker()?.acls ?? controller()?.acls ?? new Acls();
      },
    };
    this.#access = new Access({ config, image, clock, logger });
    this.#controllerAuthentication = new Authentication({
      config,
      clock,
      random,
      deriveKey,
      clientWarnings,
      credentials() {
        const known = controller()?.credentials;
        if (known === undefined) throw new AuthenticationFailed("starting", "this node is starting; try again");
        return known;
      },
      readTokenKeys,
    });
  }

  close(): void {
    this.#controllerAuthentication.close();
  }

  /** Why the client may not read metrics; null if it may. */
  async refusal({ authorization, certificate, host, port }: HttpClient): Promise<Refusal | null> {
    if (this.#requiresCertificate && certificate === null) return noCertificate;
    const authentication = this.#broker()?.authentication ?? this.#controllerAuthentication;
    const peer = `${host}:${port}`;
    try {
      const login = await authentication.identify(authorization, certificate, { peer, host, listener: "HTTP" });
      const { principal = null, kafkaPrincipal } = login?.identity ?? {};
      const refusal = clusterAuthorizationError({ access: this.#access }, { principal, kafkaPrincipal, peer }, requiredRights.readMetrics);
      if (refusal === null) return null;
      return principal === null ? unauthenticated : { status: 403, text: refusal.message };
    } catch (error) {
      if (!(error instanceof AuthenticationFailed)) throw error;
      return unauthenticated;
    }
  }
}

const noCertificate: Refusal = { status: 401, text: "This listener requires a client certificate (ssl.client.auth)" };
const unauthenticated: Refusal = {
  status: 401,
  text: "Authentication is required: send the password, token or certificate of a cluster user",
};
