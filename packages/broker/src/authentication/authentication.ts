import { type Clock, delay, type DeriveKey, type Metric, type PeerCertificate, type Random } from "@ottla/host";
import type { Credentials } from "@ottla/metadata";
import { scramMechanisms } from "@ottla/protocol";
import { configOfListener, type NodeConfig } from "@ottla/settings";
import { principalOfCertificate } from "./principal-of-certificate.ts";
import type { ClientWarnings } from "../client-warnings.ts";
import { AttemptThrottle } from "./attempts.ts";
import type { Exchange, SaslReply } from "./exchange.ts";
import { AuthenticationFailed } from "./failure.ts";
import { certificateIdentity, type Identity, identityOf, type Login } from "./identity.ts";
import { KnownCredentials } from "./known-credentials.ts";
import { OauthBearerExchange } from "./oauthbearer.ts";
import { PasswordVerifier } from "./passwords.ts";
import { PlainExchange } from "./plain.ts";
import { ScramExchange } from "./scram.ts";
import { parseAuthorizationHeader, type SentCredentials } from "./sent-credentials.ts";
import { TokenKeys, type ReadTokenKeys } from "./token-keys.ts";
import { TokenVerifier } from "./tokens.ts";

const NONCE_BYTES = 24;
/** How long an authentication attempt waits for the users of `sasl.initial.users` to be created, and how often it checks for them. */
const INITIAL_USERS_WAIT_MS = 5000;
const CHECK_USERS_EVERY_MS = 50;

export interface AuthenticationOptions {
  readonly config: NodeConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly deriveKey: DeriveKey;
  readonly clientWarnings: ClientWarnings;
  /** The credentials of the cluster's users, as this node knows them. */
  credentials(): Credentials;
  readonly readTokenKeys: ReadTokenKeys;
}

/** A client that has connected and wants to authenticate. */
export interface ConnectingClient {
  readonly peer: string;
  /** The address without the port. */
  readonly host: string;
  readonly listener: string;
}

/** Authenticates clients, for every listener of a node. */
export class Authentication {
  readonly #options: AuthenticationOptions;
  /** Throttles the attempts of addresses from which passwords are guessed. */
  readonly #guessThrottle: AttemptThrottle;
  readonly #credentials: KnownCredentials;
  readonly #passwords: PasswordVerifier;
  readonly #tokens: TokenVerifier;
  readonly #closed = new AbortController();
  readonly #credentialListeners = new Set<() => void>();
  /** By listener, mechanism and outcome. */
  readonly #counts = new Map<string, { labels: Record<string, string>; succeeded: number; failed: number }>();

  constructor(options: AuthenticationOptions) {
    const { config, clock, random, deriveKey, clientWarnings } = options;
    const { signal } = this.#closed;
    this.#options = options;
    this.#guessThrottle = new AttemptThrottle(clock, random, config.connectionFailedAuthenticationDelayMs, signal);
    this.#credentials = new KnownCredentials(() => options.credentials(), random);
    this.#passwords = new PasswordVerifier(this.#credentials, deriveKey, random);
    this.#tokens = new TokenVerifier(config, clock, new TokenKeys({ config, clock, clientWarnings, read: options.readTokenKeys, signal }));
  }

  /** The mechanisms that Kafka's clients may use at a listener. */
  mechanisms(listener: string): readonly string[] {
    const enabled = configOfListener(this.#options.config, listener).saslEnabledMechanisms;
    return enabled.filter((name) => this.#createExchange(name) !== null);
  }

  /** Begins the SASL exchange with a Kafka client; null for a mechanism that is not offered. */
  begin(mechanism: string, client: ConnectingClient): Pick<Exchange, "next"> | null {
    const exchange = this.mechanisms(client.listener).includes(mechanism) ? this.#createExchange(mechanism) : null;
    return exchange && { next: (message) => this.#attempt(mechanism, client, exchange.userOf(message), () => exchange.next(message)) };
  }

  /**
   * Authenticates a client of the gRPC or HTTP listeners: by its `authorization` header, otherwise by its certificate. A header is checked
   * even if the listener requires none, so that clients can switch to credentials before the listener is changed to require them.
   * @returns null for a client that need not authenticate
   * @throws AuthenticationFailed
   */
  identify(
    authorization: string | undefined,
    certificate: PeerCertificate | null,
    client: ConnectingClient,
  ): Login | null | Promise<Login> {
    if (authorization !== undefined) return this.logIn(authorization, client);
    const identity = this.identifyByCertificate(certificate, client);
    const { grpcSecurityProtocol, httpSecurityProtocol } = this.#options.config;
    const protocol = client.listener === "HTTP" ? httpSecurityProtocol : grpcSecurityProtocol;
    // A certificate is enough. A client without one may stay anonymous, unless the listener's protocol is SASL_PLAINTEXT or SASL_SSL.
    if (identity !== null) return { identity };
    if (!protocol.startsWith("SASL_")) return null;
    const failure = new AuthenticationFailed(
      "missing",
      "it sends no credentials; give the client a user and password, a token or a certificate",
    );
    this.recordFailure("none", client, failure);
    throw failure;
  }

  /** Authenticates a client of gRPC or HTTP by a password or a token.
   * @param given the value of an `authorization` header, or the credentials in it
   * @throws AuthenticationFailed */
  logIn(given: SentCredentials | string, client: ConnectingClient): Promise<Login> {
    const sent = typeof given === "string" ? parseAuthorizationHeader(given) : given;
    const user = sent !== null && "user" in sent ? sent.user : null;
    return this.#attempt(sent !== null && "token" in sent ? "Bearer" : "Basic", client, user, async () => {
      if (sent === null)
        throw new AuthenticationFailed(
          "malformed",
          "its authorization header is neither Basic with user:password in base64 nor Bearer with a token",
        );
      if ("token" in sent) return { identity: await this.#tokens.check(sent.token) };
      const credential = await this.#passwords.check(sent.user, sent.password);
      return { identity: identityOf(sent.user, "password"), credential };
    });
  }

  /** @returns null for a client without a certificate
   * @throws AuthenticationFailed when the certificate maps to no valid user name */
  identifyByCertificate(certificate: PeerCertificate | null, client: ConnectingClient): Identity | null {
    if (certificate === null) return null;
    const rules = configOfListener(this.#options.config, client.listener).sslPrincipalMappingRules;
    try {
      const names = principalOfCertificate(rules, certificate);
      if (names !== null) return certificateIdentity(names);
      throw new AuthenticationFailed(
        "certificate",
        `no rule of ssl.principal.mapping.rules matches its certificate ${JSON.stringify(certificate.subject)}; add DEFAULT as the last rule`,
      );
    } catch (error) {
      if (error instanceof AuthenticationFailed) this.recordFailure("certificate", client, error);
      throw error;
    }
  }

  /** Whether the password of a login has been changed since, or its user was deleted. */
  isRevoked({ identity: { principal, proof }, credential }: Login): boolean {
    if (credential !== undefined) return !this.#credentials.isCurrent(credential);
    // A relayed login has no credential. The broker that has checked the password ends the client's requests when the password changes.
    return proof === "password" && this.#options.credentials().of(principal.replace(/^User:/, "")) === undefined;
  }

  /** Whether a login is no longer valid, because its token has expired or it is revoked. */
  hasEnded(login: Login): boolean {
    return login.identity.expiresMs <= this.#options.clock.wallMs() || this.isRevoked(login);
  }

  /**
   * Whether a login is revoked, and its client could not log in again with the same header. Kafka's tools choose a new salt whenever they
   * set a password, so the password may be right although its credential was replaced.
   * @param authorization the header with which the client has logged in, if it is at hand
   */
  async isLockedOut(login: Login, authorization: string | undefined): Promise<boolean> {
    if (!this.isRevoked(login)) return false;
    const sent = authorization === undefined ? null : parseAuthorizationHeader(authorization);
    if (sent === null || "token" in sent) return true;
    try {
      // The password may change once more during the check.
      return await this.isLockedOut({ ...login, credential: await this.#passwords.check(sent.user, sent.password) }, authorization);
    } catch (error) {
      if (error instanceof AuthenticationFailed) return true;
      throw error;
    }
  }

  /** Calls `listener` whenever logins may have been revoked, until the result is disposed. */
  watchCredentials(listener: () => void): Disposable {
    this.#credentialListeners.add(listener);
    return { [Symbol.dispose]: () => void this.#credentialListeners.delete(listener) };
  }

  /** Call this when the credentials may have changed. */
  onCredentialsChanged(): void {
    for (const listener of this.#credentialListeners) listener();
  }

  /** Logs and counts that a client was refused. */
  recordFailure(mechanism: string, { peer, listener }: ConnectingClient, { kind, message }: AuthenticationFailed): void {
    this.#countersOf(listener, mechanism).failed++;
    this.#options.clientWarnings.warn(
      `authentication ${kind}`,
      { peer, listener, mechanism },
      `The client at ${peer} cannot authenticate at listener ${listener}: ${message}`,
    );
  }

  /** The current values of the authentication metrics. */
  samples(): Metric[] {
    const counter = (name: string, help: string, key: "succeeded" | "failed"): Metric => ({
      type: "counter",
      name: `kafka_server_socketservermetrics_${name}_total`,
      help,
      values: [...this.#counts.values()].map((each) => ({ labels: each.labels, value: each[key] })),
    });
    return [
      counter("successful_authentication", "Clients that have authenticated successfully", "succeeded"),
      counter("failed_authentication", "Attempts to authenticate that failed", "failed"),
    ];
  }

  close(): void {
    this.#closed.abort(new Error("the node is stopping"));
  }

  #createExchange(mechanism: string): Exchange | null {
    if (mechanism === "PLAIN") return new PlainExchange(this.#passwords);
    if (mechanism === "OAUTHBEARER") return new OauthBearerExchange(this.#tokens);
    const scram = scramMechanisms.find(({ name }) => name === mechanism);
    if (scram === undefined) return null;
    const nonce = Buffer.from(this.#options.random.bytes(NONCE_BYTES)).toString("base64");
    return new ScramExchange(scram, this.#credentials, nonce);
  }

  /** Runs one step of an authentication, throttled by the client's address, and counts its outcome.
   * A result whose identity is null is not counted: its SASL exchange needs more steps.
   * @param user the user whose password the step checks; null if it checks no password */
  async #attempt<T extends Pick<SaslReply, "identity">>(
    mechanism: string,
    client: ConnectingClient,
    user: string | null,
    attempt: () => Promise<T>,
  ): Promise<T> {
    try {
      await this.#waitForInitialUsers();
      const result = await this.#guessThrottle.run(client.host, user, attempt);
      if (result.identity !== null) this.#countersOf(client.listener, mechanism).succeeded++;
      return result;
    } catch (error) {
      if (error instanceof AuthenticationFailed) this.recordFailure(mechanism, client, error);
      throw error;
    }
  }

  /**
   * Waits for the users of `sasl.initial.users`. The controllers of a new cluster create them a moment after the nodes are ready, and
   * clients do not retry a failed authentication.
   */
  async #waitForInitialUsers(): Promise<void> {
    const { config, clock } = this.#options;
    if (config.saslInitialUsers.isEmpty) return;
    const untilMs = clock.monotonicMs() + INITIAL_USERS_WAIT_MS;
    while (this.#options.credentials().userCount === 0 && clock.monotonicMs() < untilMs)
      await delay(clock, CHECK_USERS_EVERY_MS, this.#closed.signal);
  }

  #countersOf(listener: string, mechanism: string): { succeeded: number; failed: number } {
    const key = `${listener} ${mechanism}`;
    let count = this.#counts.get(key);
    if (count === undefined) this.#counts.set(key, (count = { labels: { listener, mechanism }, succeeded: 0, failed: 0 }));
    return count;
  }
}
