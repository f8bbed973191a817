import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { getOrCreate, messageOf } from "@ottla/host";
import { formatAddress } from "@ottla/protocol";
import { type Address, rewriteAddresses } from "./rewrite-addresses.ts";
import { MessageDecoder, type WireEvent } from "./message-decoder.ts";
import { FrameSplitter } from "./frame-splitter.ts";

const DIAL_TIMEOUT_MS = 5_000;

export interface WireProxyOptions {
  readonly listen: Address;
  /** The servers to connect to; the first that accepts a connection is used. */
  readonly targets: readonly Address[];
  /** Whether to replace the addresses of brokers in answers, so that clients keep connecting through this proxy. */
  readonly follow: boolean;
  print(event: WireEvent): void;
}

/** The proxy of `ottla debug wire`: forwards bytes between Kafka clients and servers, and prints each request and answer. */
export class WireProxy {
  readonly #options: WireProxyOptions;
  /**
   * The proxy's listeners, keyed by the address of the broker that each forwards to. There is one at `options.listen`, and with `follow`
   * one more for each other broker that an answer has named.
   */
  readonly #listeners = new Map<string, Promise<Server>>();
  readonly #sockets = new Set<Socket>();
  #connections = 0;
  #address: Address = { host: "", port: 0 };

  private constructor(options: WireProxyOptions) {
    this.#options = options;
  }

  /** @throws Error when no server can be reached, or the proxy cannot listen on its address */
  static async start(options: WireProxyOptions): Promise<WireProxy> {
    const proxy = new WireProxy(options);
    // A test connection, so that a wrong address is reported at once and not when the first client connects.
    (await dial(options.targets)).destroy();
    const listener = proxy.#listen(options.listen, options.targets);
    // With one target, this listener is the proxy's address for that broker. With several it stands for no particular broker, so its key is
    // "".
    const [only, ...others] = options.targets;
    if (only && others.length === 0) proxy.#listeners.set(formatAddress(only), listener);
    else proxy.#listeners.set("", listener);
    proxy.#address = { host: options.listen.host, port: portOf(await listener) };
    return proxy;
  }

  get address(): Address {
    return this.#address;
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    for (const listener of this.#listeners.values()) (await listener).close();
  }

  async #listen(at: Address, targets: readonly Address[]): Promise<Server> {
    const listener = createServer({ noDelay: true, pauseOnConnect: true }, (client) => void this.#accept(client, targets));
    await new Promise<void>((resolve, reject) => {
      listener.once("error", (error) =>
        reject(
          new Error(`Cannot listen on ${formatAddress(at)}: ${error.message}; choose another address with --listen`, { cause: error }),
        ),
      );
      listener.listen(at.port, at.host, resolve);
    });
    return listener;
  }

  async #accept(client: Socket, targets: readonly Address[]): Promise<void> {
    const connection = (this.#connections += 1);
    const note = (text: string): void => this.#options.print({ kind: "note", connection, text });
    this.#trackSocket(client);
    client.on("error", () => {});
    try {
      const server = await dial(targets);
      this.#trackSocket(server);
      note(`opened by ${client.remoteAddress}:${client.remotePort}, to ${server.remoteAddress}:${server.remotePort}`);
      server.on("error", () => {});
      client.on("close", () => server.destroy());
      server.on("close", () => client.destroy());
      const closedBy = new Promise<string>((resolve) => {
        client.once("end", () => resolve("client")).once("close", () => resolve("client"));
        server.once("end", () => resolve("server")).once("close", () => resolve("server"));
      });
      void closedBy.then((who) => note(`closed by the ${who}`));
      this.#forward(connection, client, server);
    } catch (error) {
      note(messageOf(error));
      client.destroy();
    }
  }

  #forward(connection: number, client: Socket, server: Socket): void {
    const { print, follow } = this.#options;
    const decoder = new MessageDecoder(connection);
    const reportNotKafka = (sender: string): void =>
      print({ kind: "note", connection, text: `the ${sender} does not speak Kafka's protocol: its bytes are forwarded without decoding` });
    forwardUnchanged(client, server, {
      onFrame: (frame) => print(decoder.decodeRequest(frame)),
      onBroken: () => reportNotKafka("client"),
    });
    if (follow) this.#forwardRewritten(client, server, decoder, () => reportNotKafka("server"));
    else
      forwardUnchanged(server, client, {
        onFrame: (frame) => print(decoder.decodeResponse(frame).event),
        onBroken: () => reportNotKafka("server"),
      });
    client.resume();
  }

  /** Forwards answers to the client, replacing each broker address in them with an address of this proxy. */
  #forwardRewritten(client: Socket, server: Socket, decoder: MessageDecoder, onBroken: () => void): void {
    const splitter = new FrameSplitter();
    let sending: Promise<void> = Promise.resolve();
    server.on("data", (chunk: Buffer) => {
      const wasBroken = splitter.broken;
      const frames = splitter.push(chunk);
      if (splitter.broken && !wasBroken) onBroken();
      // The splitter is `broken` once it finds that the stream is not Kafka's protocol. At that moment, forward the bytes that it still
      // holds. After that, forward each chunk as it is.
      const unparsed = splitter.broken ? (wasBroken ? chunk : splitter.partialFrame()) : null;
      // Rewriting an answer may wait for a new listener, so the answers are chained to keep their order.
      sending = sending
        .then(async () => {
          for (const frame of frames) {
            const hasRoom = await this.#sendAnswer(frame, client, decoder);
            if (!hasRoom) pauseUntilDrained(server, client);
          }
          if (unparsed) client.write(unparsed);
        })
        .catch(() => void client.destroy());
    });
    server.on("end", () => void sending.then(() => client.end()));
  }

  /** @returns false if the client's socket buffer is full (backpressure) */
  async #sendAnswer(frame: Uint8Array, client: Socket, decoder: MessageDecoder): Promise<boolean> {
    const { event, api, version, correlationId } = decoder.decodeResponse(frame);
    this.#options.print(event);
    // An answer is forwarded unchanged if it could not be decoded (the condition below), or if it has no address (`rewriteAddresses`
    // returns null).
    const rewritten =
      api && version !== undefined && correlationId !== undefined && event.kind !== "note" && event.fields !== undefined
        ? await rewriteAddresses(api, version, correlationId, event.fields, (address) => this.#proxyAddressFor(address, client))
        : null;
    const bytes = rewritten === null ? frame : Buffer.concat(rewritten);
    const size = Buffer.alloc(4);
    size.writeInt32BE(bytes.length);
    client.write(size);
    return client.write(bytes);
  }

  /**
   * The address at which this proxy listens for connections to a broker. It begins to listen there when an answer first names the broker.
   */
  async #proxyAddressFor(broker: Address, client: Socket): Promise<Address> {
    const key = formatAddress(broker);
    const listening = getOrCreate(this.#listeners, key, () => this.#listen({ host: this.#options.listen.host, port: 0 }, [broker]));
    const { host } = this.#options.listen;
    // A client cannot connect to a wildcard address, so give it the address at which it has already reached the proxy.
    const isWildcard = host === "0.0.0.0" || host === "::";
    return { host: isWildcard ? (client.localAddress ?? host) : host, port: portOf(await listening) };
  }

  #trackSocket(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
  }
}

function portOf(listener: Server): number {
  return (listener.address() as AddressInfo).port;
}

interface FrameCallbacks {
  readonly onFrame: (frame: Uint8Array) => void;
  /** Called when it turns out that the stream does not speak Kafka's protocol. */
  readonly onBroken: () => void;
}

function forwardUnchanged(from: Socket, to: Socket, { onFrame, onBroken }: FrameCallbacks): void {
  const splitter = new FrameSplitter();
  from.on("data", (chunk: Buffer) => {
    if (!splitter.broken) {
      for (const frame of splitter.push(chunk)) onFrame(frame);
      if (splitter.broken) onBroken();
    }
    if (!to.write(chunk)) pauseUntilDrained(from, to);
  });
  from.on("end", () => to.end());
}

function pauseUntilDrained(from: Socket, to: Socket): void {
  from.pause();
  to.once("drain", () => from.resume());
}

/** Connects to the first of the targets that accepts a connection.
 * @throws Error if none does, with the reason for each */
async function dial(targets: readonly Address[]): Promise<Socket> {
  const failures: string[] = [];
  for (const { host, port } of targets) {
    const socket = connect({ host, port, noDelay: true });
    socket.setTimeout(DIAL_TIMEOUT_MS, () => socket.destroy(new Error(`no answer within ${DIAL_TIMEOUT_MS} ms`)));
    const failure = await new Promise<Error | null>((resolve) => {
      socket.once("connect", () => resolve(null));
      socket.once("error", resolve);
    });
    if (failure === null) return socket.setTimeout(0);
    failures.push(`${host}:${port}: ${messageOf(failure)}`);
  }
  throw new Error(`Cannot connect to a server (${failures.join("; ")}); start it, or correct its address in --to`);
}
