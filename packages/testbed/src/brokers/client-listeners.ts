import type { Address, Listener, LinkProfile } from "@ottla/host";
import { SlowLink } from "./slow-link.ts";

interface Movable {
  /** The address that clients know. */
  readonly address: Address;
  readonly listen: (at: Address) => Promise<Listener>;
  current: Listener;
}

/**
 * The listeners of one broker's process for its clients. A slow link has to limit bytes, not messages, because clients take a silent
 * connection for dead. That needs a relay, which would slow every test down. So the listeners move behind it only when a test asks for it.
 */
export class ClientListeners {
  readonly #link = new SlowLink();
  readonly #listeners: Movable[] = [];
  #moved: Promise<unknown> | null = null;

  async open(at: Address, listen: Movable["listen"]): Promise<Listener> {
    const current = await listen(at);
    const movable = { address: current.address, listen, current };
    this.#listeners.push(movable);
    return { address: movable.address, close: (graceMs) => movable.current.close(graceMs) };
  }

  /** The first profile breaks the open connections.
   * @param profile null for no limits */
  async shapeLink(profile: LinkProfile | null): Promise<void> {
    if (profile !== null) this.#moved ??= Promise.all(this.#listeners.map((listener) => this.#moveBehindLink(listener)));
    this.#link.reshape(profile ?? "unlimited");
    await this.#moved;
  }

  async destroy(): Promise<void> {
    // `shapeLink` has reported a failure.
    await this.#moved?.catch(() => {});
    await Promise.all([this.#link[Symbol.asyncDispose](), ...this.#listeners.map(({ current }) => current.close(0))]);
  }

  async #moveBehindLink(listener: Movable): Promise<void> {
    const direct = listener.current;
    listener.current = await listener.listen({ host: "127.0.0.1", port: 0 });
    await direct.close(0);
    await this.#link.relay({ port: listener.address.port, to: listener.current.address.port });
  }
}
