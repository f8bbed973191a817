import { once } from "node:events";
import tls from "node:tls";
import { describe } from "vitest";
import { networkContract } from "../../../contract/network-contract.ts";
import { type ByteClient, framedContract } from "../../../contract/framed-contract.ts";
import type { DialTls, Listener, ListenTls } from "../../../network.ts";
import { GrpcNetwork } from "../grpc-network.ts";
import { TestAuthority } from "./certificates.test.kit.ts";

const authority = await TestAuthority.create();
const keys = { ...(await authority.issue()), ca: authority.cert };
const listen: ListenTls = { keys: () => keys, clientCertificate: "required", plainToo: false, onFailed() {} };
const dial: DialTls = { keys: () => keys };

describe("the contracts", { tags: "slow" }, () => {
  networkContract("gRPC with mutual TLS", () => ({
    dialling: new GrpcNetwork(),
    listening: new GrpcNetwork(),
    host: "127.0.0.1",
    tls: { listen, dial },
  }));

  framedContract("sockets with mutual TLS", () => ({ network: new GrpcNetwork(), host: "127.0.0.1", tls: listen, dial: dialBytes }));
});

async function dialBytes({ address }: Listener): Promise<ByteClient> {
  const socket = tls.connect({ port: address.port, host: address.host, ...keys });
  const closed = new Promise((resolve) => socket.once("close", resolve));
  await once(socket, "secureConnect");
  socket.on("error", () => {});
  return {
    send: (bytes) => new Promise((resolve) => socket.write(bytes, () => resolve())),
    bytes: socket,
    close: () => void socket.end(),
    get closed() {
      socket.resume();
      return closed;
    },
  };
}
