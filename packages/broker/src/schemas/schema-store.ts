import type { Clock } from "@ottla/host";
import {
  type ClusterImage,
  type SchemaCatalog,
  type SchemaChange,
  SchemaChangeRefused,
  type SchemaChangeResult,
  type SchemaRefusal,
} from "@ottla/metadata";
import { type pb, ProtocolError } from "@ottla/protocol";
import type { CommandOptions } from "../membership/commands.ts";
import type { ControllerLink } from "../membership/link.ts";
import { schemaCommand } from "./schema-command.ts";

/** Includes the wait for earlier changes, and is long enough for an election of the controllers. */
const CHANGE_TIMEOUT_MS = 15_000;
const MAX_WAITING_CHANGES = 1000;

interface SchemaStoreOptions {
  readonly clock: Clock;
  readonly image: ClusterImage;
  readonly controllerLink: Pick<ControllerLink, "command" | "contact" | "waitUntilCaughtUp">;
}

/** The schema registry's state, as this broker reads and changes it. */
export class SchemaStore {
  readonly #options: SchemaStoreOptions;
  /** Changes are sent one at a time, because all waiting commands share one message, which many large texts would not fit. */
  #lastChange: Promise<unknown> = Promise.resolve();
  #waitingChanges = 0;

  constructor(options: SchemaStoreOptions) {
    this.#options = options;
  }

  /** What this broker knows, which may be behind. Get it again after every `await`: a snapshot replaces the object. */
  get catalog(): SchemaCatalog {
    return this.#options.image.schemas;
  }

  /** The catalog with everything that was committed before this call. Concurrent calls share their requests. Takes at most a second.
   * @throws ProtocolError REQUEST_TIMED_OUT if the controllers cannot be reached; the signal's abort reason */
  async latest(signal: AbortSignal): Promise<SchemaCatalog> {
    const caughtUp = await this.#options.controllerLink.waitUntilCaughtUp();
    signal.throwIfAborted();
    if (caughtUp) return this.catalog;
    throw new ProtocolError("REQUEST_TIMED_OUT", "This node cannot get the latest schemas from the controllers; try again");
  }

  /** Resolves once the change is committed. By then the catalog has it too, unless this broker is more than a second behind.
   * @throws SchemaChangeRefused; a retriable ProtocolError, after which the outcome is unknown; the signal's abort reason */
  async change(change: SchemaChange, signal: AbortSignal, requester?: pb.Requester): Promise<SchemaChangeResult> {
    const command = schemaCommand(change);
    if (this.#waitingChanges >= MAX_WAITING_CHANGES)
      throw new ProtocolError("REQUEST_TIMED_OUT", `${MAX_WAITING_CHANGES} changes of schemas are waiting already; try again later`);
    const deadlineMs = this.#options.clock.monotonicMs() + CHANGE_TIMEOUT_MS;
    this.#waitingChanges++;
    const sent = this.#lastChange
      .then(() => this.#send(command, deadlineMs, { signal, ...(requester && { requester }) }))
      .finally(() => this.#waitingChanges--);
    this.#lastChange = sent.catch(() => {});
    const { refusal, message, id, versions } = await sent;
    if (refusal !== "") throw new SchemaChangeRefused(refusal as SchemaRefusal, message);
    return { id, versions };
  }

  #send(command: pb.ChangeSchemasCommand, deadlineMs: number, options: CommandOptions): Promise<pb.ChangeSchemasReply> {
    const { clock, controllerLink } = this.#options;
    controllerLink.contact.throwIfLost();
    const timeoutMs = Math.ceil(deadlineMs - clock.monotonicMs());
    if (timeoutMs <= 0)
      throw new ProtocolError(
        "REQUEST_TIMED_OUT",
        `Earlier changes of schemas took more than ${CHANGE_TIMEOUT_MS} ms; nothing was changed`,
      );
    return controllerLink.command("changeSchemas", command, timeoutMs, options);
  }
}
