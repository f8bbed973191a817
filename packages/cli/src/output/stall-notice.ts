import type { Admin } from "@ottla/client";
import { messageOf } from "@ottla/host";
import { minFreeBytesOf } from "../disk-space/min-free-bytes.ts";
import type { Terminal } from "../terminal.ts";

/** Seconds without an acknowledgement before the notice is printed: longer than an election takes. */
const NOTICE_AFTER_SECONDS = 3;
/** A distant broker gets this many round trips more, because the first acknowledgement needs a connection with TLS and a login. */
const NOTICE_AFTER_ROUND_TRIPS = 12;
const PROBE_SILENCE_MS = 3_000;

/** Tells the user of `ottla produce` why it is stalled when no record has been acknowledged for some seconds. The producer itself retries
 * silently until its timeout. */
export class StallNotice implements Disposable {
  readonly #terminal: Terminal;
  readonly #topic: string;
  readonly #reason: () => Promise<string>;
  readonly #roundTripMs: () => number;
  readonly #timer: NodeJS.Timeout;
  #recordsInFlight = 0;
  #quietSeconds = 0;
  #shown = false;
  #isFindingReason = false;

  /** @param reason finds out why nothing is acknowledged; must not reject */
  constructor(terminal: Terminal, topic: string, reason: () => Promise<string>, roundTripMs: () => number) {
    this.#terminal = terminal;
    this.#topic = topic;
    this.#reason = reason;
    this.#roundTripMs = roundTripMs;
    this.#timer = setInterval(() => void this.#tick(), 1_000).unref();
  }

  /** Called when a record begins to wait for its acknowledgement. */
  begin(): void {
    if (this.#recordsInFlight++ === 0) this.#quietSeconds = 0;
  }

  /** Called when a record has been acknowledged or has failed. */
  end(outcome: "acknowledged" | "failed"): void {
    this.#recordsInFlight--;
    this.#quietSeconds = 0;
    if (this.#shown && outcome === "acknowledged") {
      this.#shown = false;
      this.#print("Records are acknowledged again");
    }
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.#recordsInFlight = 0;
  }

  get #stalled(): boolean {
    const distanceSeconds = Math.floor((NOTICE_AFTER_ROUND_TRIPS * this.#roundTripMs()) / 1000);
    return this.#recordsInFlight > 0 && this.#quietSeconds >= NOTICE_AFTER_SECONDS + distanceSeconds;
  }

  async #tick(): Promise<void> {
    this.#quietSeconds++;
    if (!this.#stalled || this.#shown || this.#isFindingReason) return;
    this.#isFindingReason = true;
    const reason = await this.#reason();
    this.#isFindingReason = false;
    // A record may have been acknowledged, or have failed, while the reason was looked up.
    if (!this.#stalled) return;
    this.#shown = true;
    this.#print(`Records sent to ${this.#topic} are not being acknowledged; still trying. ${reason}`);
  }

  /** Replaces the progress line, if there is one. */
  #print(text: string): void {
    this.#terminal.erase?.("");
    this.#terminal.error(`${text}\n`);
  }
}

/**
 * Returns a sentence that names the brokers that do not respond or, if all respond, the brokers whose disks are full. We probe with
 * DescribeLogDirs, because the client sends that request to every live broker.
 */
export async function describeUnresponsiveBrokers(
  admin: Pick<Admin, "describeCluster" | "describeConfigs" | "describeLogDirs">,
  signal: AbortSignal,
): Promise<string> {
  const options = { silenceMs: PROBE_SILENCE_MS, signal };
  try {
    const [{ nodes }, answers] = await Promise.all([admin.describeCluster(options), admin.describeLogDirs(options)]);
    const brokers = nodes.filter(({ broker }) => broker);
    const silent = brokers.filter(({ nodeId }) => !answers.some((answer) => answer.nodeId === nodeId));
    if (silent.length === 0) {
      const limits = await Promise.all(answers.map((disk) => minFreeBytesOf(admin, disk, options)));
      const full = answers.filter(({ freeBytes }, at) => freeBytes < (limits[at] ?? -Infinity)).map(({ nodeId }) => nodeId);
      const finding = full.length === 0 ? "All brokers answer" : `The disk is full on broker ${full.join(", ")}`;
      return `${finding}; for more: ottla cluster status`;
    }
    const names = silent.map(({ nodeId, host, port }) => `${nodeId} (${host}:${port})`).join(", ");
    return `${silent.length} of ${brokers.length} brokers do not answer: ${names}`;
  } catch (error) {
    return messageOf(error);
  }
}
