import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { Ottla } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";

/** The name of a topic and of a group whose descriptions are large. */
export const KNOWN = "known";
const PARTITIONS = 50;

/** A node in this process, so that its time and memory are those that are measured. */
export interface Fixture extends AsyncDisposable {
  /** The id of the topic {@link KNOWN}, in base64. */
  readonly topicId: string;
  /**
   * Sends a GET, or with a body a POST, and reads the response. Throws for status 500, which stands for an error that is not documented.
   */
  send(this: void, path: string, body?: Uint8Array): Promise<void>;
}

export async function startFixture(dataDir: string): Promise<Fixture> {
  const config = {
    "data.dir": dataDir,
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "local",
    "log.flush.policy": "os",
  };
  const node = await Node.start({ config, logger: silentLogger });
  const url = `http://127.0.0.1:${node.httpAddress?.port}/api/`;
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopics([{ name: KNOWN, partitions: PARTITIONS }, { name: "searched" }, { name: "written" }]);
  await ottla.admin().commitGroupOffsets(KNOWN, [{ topic: KNOWN, partition: 0, offset: 0, metadata: "m".repeat(4000) }]);
  await ottla.producer().send("searched", { key: "k", value: '{"a":[{"b":1}],"c":"tea"}', headers: { h: "1" } });
  const described = await fetch(`${url}metadata`, { method: "POST", body: JSON.stringify({ names: [KNOWN] }) });
  const { topics } = (await described.json()) as { topics: [{ topicId: string }] };
  return {
    topicId: topics[0].topicId,
    send: async (path, body) => {
      const response = await new Promise<IncomingMessage>((resolve, reject) =>
        request(url + path, { method: body === undefined ? "GET" : "POST", agent: false, headers: { connection: "keep-alive" } }, resolve)
          .on("error", reject)
          .end(body),
      );
      if (response.statusCode === 500) throw new Error(`${path.slice(0, 100)} got status 500: ${await text(response)}`);
      for await (const _ of response);
    },
    [Symbol.asyncDispose]: () => node.close(),
  };
}
