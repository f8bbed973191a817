import { once } from "node:events";
import net from "node:net";
import { errors, kafka } from "@ottla/protocol";

export interface Server extends Disposable {
  readonly port: number;
  readonly address: string;
}

export async function serve(onConnection: (socket: net.Socket) => void): Promise<Server> {
  const sockets: net.Socket[] = [];
  const server = net.createServer((socket) => {
    sockets.push(socket.on("error", () => {}));
    onConnection(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as net.AddressInfo;
  const close = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return { port, address: `127.0.0.1:${port}`, [Symbol.dispose]: close };
}

/** An HTTP proxy that knows only CONNECT, and leads to one broker. */
export function connectProxy(broker: string, requests: string[]): Promise<Server> {
  const { hostname, port } = new URL(`tcp://${broker}`);
  return serve((client) =>
    client.once("data", (request) => {
      requests.push(request.toString().trim());
      client.write("HTTP/1.1 200 OK\r\n\r\n");
      client.pipe(net.connect(Number(port), hostname).on("error", () => client.destroy())).pipe(client);
    }),
  );
}

/** A broker that only authenticates, and has no topics.
 * @param answer returns null to reject the credentials */
export function saslBroker(
  mechanism: string,
  answer: (message: Buffer, socket: net.Socket) => Buffer | null,
  sessionLifetimeMs = 0,
): Promise<Server> {
  const { apiVersions, metadata, saslHandshake, saslAuthenticate } = kafka.apis;
  const apiKeys = Object.values(kafka.apis).map(({ key, versions }) => ({ apiKey: key, minVersion: versions[0], maxVersion: versions[1] }));
  const responseTo = (frame: Buffer, socket: net.Socket): Uint8Array[] => {
    const { apiKey, apiVersion, correlationId, bodyAt } = kafka.decodeRequestHeader(frame);
    const respond = <R>(api: kafka.Api<unknown, R>, body: R) => kafka.encodeResponse(api, apiVersion, correlationId, body);
    if (apiKey === apiVersions.key) return respond(apiVersions, { errorCode: 0, apiKeys });
    if (apiKey === saslHandshake.key) return respond(saslHandshake, { errorCode: 0, mechanisms: [mechanism] });
    if (apiKey === metadata.key) {
      const names = kafka.decodeRequest(metadata, apiVersion, frame, bodyAt).topics ?? [];
      const topics = names.map(({ name }) => ({ name, errorCode: errors.TOPIC_AUTHORIZATION_FAILED.code, partitions: [] }));
      const brokers = [{ nodeId: 1, host: "127.0.0.1", port: Number(socket.localPort) }];
      return respond(metadata, { brokers, clusterId: "one", controllerId: 1, topics });
    }
    const bytes = answer(Buffer.from(kafka.decodeRequest(saslAuthenticate, apiVersion, frame, bodyAt).authBytes), socket);
    const errorCode = bytes === null ? errors.SASL_AUTHENTICATION_FAILED.code : 0;
    return respond(saslAuthenticate, { errorCode, errorMessage: null, authBytes: bytes ?? Buffer.alloc(0), sessionLifetimeMs });
  };
  return serve((socket) => {
    let unread = Buffer.alloc(0);
    socket.on("data", (bytes: Buffer) => {
      unread = Buffer.concat([unread, bytes]);
      while (unread.length >= 4 && unread.length >= 4 + unread.readInt32BE()) {
        const end = 4 + unread.readInt32BE();
        socket.write(withLength(Buffer.concat(responseTo(unread.subarray(4, end), socket))));
        unread = unread.subarray(end);
      }
    });
  });
}

export function withLength(bytes: Buffer): Buffer {
  const framed = Buffer.concat([Buffer.alloc(4), bytes]);
  framed.writeInt32BE(bytes.length);
  return framed;
}
