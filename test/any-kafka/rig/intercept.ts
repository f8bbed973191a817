// Lets a test delay the requests of a client, as a network can.
import { type DialledConnection, type Frame, type Host, nodeHost } from "@ottla/host";

export interface InterceptedRequest {
  readonly apiKey: number;
  /** Breaks the client's connection instead of sending the request. */
  cutOff(): void;
  /** Sends the request on a new connection, and resolves once the broker has responded. */
  deliverLate(): Promise<void>;
}

/** A host that sends each Kafka request only when `before` has finished with it. */
export function interceptingHost(before: (request: InterceptedRequest) => void | Promise<void>): Host & AsyncDisposable {
  const host = nodeHost();
  const { network } = host;
  const dial = network.dialFramed?.bind(network);
  if (dial === undefined) throw new Error("This host cannot speak Kafka's protocol");
  network.dialFramed = async (peer, options): Promise<DialledConnection> => {
    const connection = await dial(peer, options);
    const send = connection.send.bind(connection);
    connection.send = async (frame: Frame): Promise<void> => {
      const bytes = Buffer.concat(frame);
      await before({
        apiKey: bytes.readInt16BE(0),
        cutOff: () => connection.close(),
        async deliverLate() {
          const other = await dial(peer, { ...options, signal: new AbortController().signal });
          await other.send([bytes]);
          await other.frames[Symbol.asyncIterator]().next();
          other.close();
        },
      });
      await send(frame);
    };
    return connection;
  };
  return Object.assign(host, { [Symbol.asyncDispose]: () => network.close() });
}
