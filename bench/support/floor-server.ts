// The least that a Node.js server must do for a synced produce: decode it, append its batch to one file, share a sync, and respond.
// floor-server.ts FILE TOPIC PARTITIONS. It prints its address, and ends with its standard input.
import { fdatasync, openSync, writevSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { promisify } from "node:util";
import { kafka } from "@ottla/protocol";

const [, , path = "", topic = "", partitionCount = ""] = process.argv;
const { apiVersions, metadata, produce, fetch } = kafka.apis;
const file = openSync(path, "a");
let batches: Uint8Array[] = [];
let responses = new Map<Socket, Uint8Array[]>();
let isSyncing = false;

const server = createServer({ noDelay: true }, (socket) => {
  let unread: Buffer = Buffer.alloc(0);
  socket.on("error", () => {});
  socket.on("data", (chunk: Buffer) => {
    unread = unread.length === 0 ? chunk : Buffer.concat([unread, chunk]);
    const own = responses.get(socket) ?? [];
    responses.set(socket, own);
    while (unread.length >= 4 && unread.length >= 4 + unread.readInt32BE()) {
      const end = 4 + unread.readInt32BE();
      const response = respond(unread.subarray(4, end));
      const size = Buffer.allocUnsafe(4);
      size.writeInt32BE(response.reduce((sum, { length }) => sum + length, 0));
      own.push(size, ...response);
      unread = unread.subarray(end);
    }
    if (!isSyncing) void syncAndSend();
  });
});
const port = (): number => (server.address() as AddressInfo).port;
server.listen(0, "127.0.0.1", () => console.log(`127.0.0.1:${port()}`));
process.stdin.resume().on("end", () => process.exit());

async function syncAndSend(): Promise<void> {
  isSyncing = true;
  while (responses.size > 0) {
    const due = responses;
    if (batches.length > 0) writevSync(file, batches);
    [batches, responses] = [[], new Map()];
    await promisify(fdatasync)(file);
    for (const [socket, parts] of due) socket.write(Buffer.concat(parts));
  }
  isSyncing = false;
}

function respond(frame: Uint8Array): readonly Uint8Array[] {
  const { apiKey, apiVersion, correlationId, bodyAt } = kafka.decodeRequestHeader(frame);
  if (apiKey === apiVersions.key) {
    // librdkafka writes record batches only to a broker that also lists Fetch.
    const apiKeys = [metadata, produce, fetch].map(({ key }) => ({ apiKey: key, minVersion: 0, maxVersion: 9 }));
    return kafka.encodeResponse(apiVersions, apiVersion, correlationId, { errorCode: 0, apiKeys });
  }
  if (apiKey === metadata.key) {
    const state = { errorCode: 0, leaderId: 1, leaderEpoch: 0, replicaNodes: [1], isrNodes: [1], offlineReplicas: [] };
    const partitions = Array.from({ length: Number(partitionCount) }, (_, partitionIndex) => ({ partitionIndex, ...state }));
    return kafka.encodeResponse(metadata, apiVersion, correlationId, {
      brokers: [{ nodeId: 1, host: "127.0.0.1", port: port() }],
      topics: [{ errorCode: 0, name: topic, partitions }],
    });
  }
  const topics = kafka.decodeRequest(produce, apiVersion, frame, bodyAt).topicData.map(({ name, partitionData }) => ({
    name,
    partitionResponses: partitionData.map(({ index, records }) => {
      if (records !== null) batches.push(records);
      return { index, errorCode: 0, baseOffset: 0 };
    }),
  }));
  return kafka.encodeResponse(produce, apiVersion, correlationId, { responses: topics });
}
