import { type Clock, Debounced, type Logger, messageOf } from "@ottla/host";
import { FULL_STOP_ADVICE, metadataVersions } from "@ottla/metadata";
import { type pb, ProtocolError } from "@ottla/protocol";

const REGISTER_TIMEOUT_MS = 10_000;

export interface RegistrationOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly sessionTimeoutMs: number;
  registration(): pb.RegisterCommand;
  /** Sends the command to the controllers. */
  ask(command: pb.RegisterCommand, timeoutMs: number): Promise<pb.RegisterReply>;
  onRegistered(brokerEpoch: number): void;
  onFatal(error: Error): void;
}

/**
 * Creates a debouncer for the error that another process uses this node's id: it lets the error through only once it has lasted for two
 * session timeouts. Until its session times out, the other process may be an earlier incarnation (run) of this node that has crashed.
 */
export function duplicateNodeIdDebouncer(clock: Clock, sessionTimeoutMs: number): Debounced {
  return new Debounced(clock, 2 * sessionTimeoutMs);
}

/** Registers this incarnation of the broker with the controllers. */
export class Registration {
  readonly #options: RegistrationOptions;
  #brokerEpoch: number | null = null;
  /** Whether the registration is in flight or done. */
  #begun = false;
  readonly #duplicateNodeId: Debounced;
  #stopped = false;
  /** The last refusal, to log it only once. */
  #loggedReason = "";

  constructor(options: RegistrationOptions) {
    this.#options = options;
    this.#duplicateNodeId = duplicateNodeIdDebouncer(options.clock, options.sessionTimeoutMs);
  }

  /** Null until the controllers have registered this incarnation. */
  get brokerEpoch(): number | null {
    return this.#brokerEpoch;
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Registers the broker, unless the registration is in flight or done. After a retriable error, the next call tries again. */
  begin(): void {
    if (this.#begun) return;
    this.#begun = true;
    const { ask, registration, onRegistered, onFatal, logger } = this.#options;
    ask(registration(), REGISTER_TIMEOUT_MS).then(
      ({ brokerEpoch }) => {
        this.#brokerEpoch = brokerEpoch;
        onRegistered(brokerEpoch);
      },
      (error: unknown) => {
        if (this.#stopped) return;
        if (!this.#worthRetrying(error))
          return onFatal(new Error(`The controllers refuse this broker: ${messageOf(error)}${adviceFor(error)}`, { cause: error }));
        const reason = messageOf(error);
        logger[reason === this.#loggedReason ? "debug" : "warn"]({}, `Cannot register the broker yet, trying again: ${reason}`);
        this.#loggedReason = reason;
        this.#begun = false;
      },
    );
  }

  #worthRetrying(error: unknown): boolean {
    if (!(error instanceof ProtocolError)) return false;
    return error.error === "DUPLICATE_BROKER_REGISTRATION" ? this.#duplicateNodeId.update(error.message) === null : error.retriable;
  }
}

/** An old controller does not know that this version raises an old level by itself. */
function adviceFor(error: unknown): string {
  const isAboutLevel = error instanceof ProtocolError && error.error === "UNSUPPORTED_VERSION";
  return isAboutLevel ? `. To upgrade a cluster whose level is below ${metadataVersions.min}, ${FULL_STOP_ADVICE}` : "";
}
