import type { ConnectionOptions } from "node:tls";
import type { SecurityOptions } from "@ottla/client";
import { messageOf } from "@ottla/host";
import { kafka } from "@ottla/protocol";
import type { ClusterOptions } from "../invocation.ts";
import { openSocket, type SocketLimit, tlsOptions, withCheckLimit } from "../open-socket.ts";
import { unreachableBrokerAdvice, type AdvertisedBroker, type CheckedAddress } from "./check-advice.ts";

/**
 * The advice names settings such as `grpc.advertised.listeners`. For Kafka's listeners these settings have no prefix:
 * `advertised.listeners`.
 */
const KAFKA_SETTINGS_PREFIX = "";

/**
 * Checks the listeners for Kafka's clients. A listener that is unreachable from here may be meant for clients elsewhere, such as inside a
 * container network. So if some listener names work on every broker, only those are reported. If no name does, all results are reported.
 */
export async function checkKafka(
  brokers: readonly AdvertisedBroker[],
  bootstrapAddress: string,
  { security, timeoutMs }: ClusterOptions,
  signal: AbortSignal,
): Promise<CheckedAddress[]> {
  const kafkaListeners = brokers
    .filter(({ fenced }) => !fenced)
    .flatMap(({ nodeId, listeners }) => listeners.filter(({ name }) => !nonKafkaNames.has(name)).map((each) => ({ nodeId, ...each })));
  const rows = await Promise.all(
    kafkaListeners.map(async ({ nodeId, name, address }) => {
      const problem = await withCheckLimit(timeoutMs, signal, (limit) => kafkaProblem(address, security, limit));
      signal.throwIfAborted();
      const fix = problem === null ? null : unreachableBrokerAdvice({ nodeId, address }, bootstrapAddress, KAFKA_SETTINGS_PREFIX);
      return { name, checked: { address, what: `listener ${name} of broker ${nodeId} for Kafka's clients`, problem, fix } };
    }),
  );
  const failingNames = new Set(rows.filter(({ checked }) => checked.problem !== null).map(({ name }) => name));
  const workingEverywhere = rows.filter(({ name }) => !failingNames.has(name));
  return (workingEverywhere.length > 0 ? workingEverywhere : rows).map(({ checked }) => checked);
}

/** The names of the listeners that speak other protocols than Kafka's. */
const nonKafkaNames = new Set(["GRPC", "NODE", "HTTP"]);

/**
 * Checks that a listener for Kafka's clients responds. If the command has TLS options, it tries TLS first and then plaintext, because a
 * broker may have listeners of both kinds.
 * @returns null if either attempt succeeds; otherwise why the first one failed
 */
export async function kafkaProblem(address: string, security: SecurityOptions, limit: SocketLimit): Promise<string | null> {
  const tls = tlsOptions(security, address);
  const problem = await apiVersionsProblem(address, tls, limit);
  return problem === null || tls === null || (await apiVersionsProblem(address, null, limit)) === null ? null : problem;
}

/** The versions of each API that a listener without TLS offers.
 * @throws Error when it does not answer */
export async function kafkaVersions(
  address: string,
  signal: AbortSignal,
): Promise<readonly { readonly apiKey: number; readonly minVersion: number; readonly maxVersion: number }[]> {
  return kafka.decodeResponse(kafka.apis.apiVersions, 0, await requestApiVersions(address, null, { signal })).body.apiKeys;
}

/** Sends an ApiVersions request, as every Kafka client does first.
 * @returns why it failed, else null */
async function apiVersionsProblem(address: string, tls: ConnectionOptions | null, limit: SocketLimit): Promise<string | null> {
  try {
    const answer = await requestApiVersions(address, tls, limit);
    const { body } = kafka.decodeResponse(kafka.apis.apiVersions, 0, answer);
    return body.errorCode === 0 ? null : `it answers with error ${body.errorCode}`;
  } catch (error) {
    return messageOf(error);
  }
}

const SIZE_BYTES = 4;
/** No ApiVersions response is longer. A larger size means that the server speaks another protocol. */
const RESPONSE_MAX_BYTES = 65_536;

function requestApiVersions(address: string, tls: ConnectionOptions | null, limit: SocketLimit): Promise<Uint8Array> {
  const header = { correlationId: 1, clientId: "ottla-check" };
  const request = Buffer.concat(
    kafka.encodeRequest(kafka.apis.apiVersions, 0, header, { clientSoftwareName: "ottla", clientSoftwareVersion: "" }),
  );
  const size = Buffer.alloc(SIZE_BYTES);
  size.writeInt32BE(request.length);
  return new Promise((resolve, reject) => {
    const socket = openSocket(address, tls, limit);
    let received: Buffer = Buffer.alloc(0);
    const end = (settle: () => void): void => {
      socket.destroy();
      settle();
    };
    socket.on("error", (error) =>
      end(() =>
        reject(
          limit.signal.aborted
            ? new Error(`${address} does not answer in time`)
            : new Error(`${address} cannot be reached: ${messageOf(error)}`),
        ),
      ),
    );
    socket.on("end", () => end(() => reject(new Error(`${address} closes the connection: no Kafka listener is there`))));
    socket.on("data", (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      if (received.length < SIZE_BYTES) return;
      const bytes = received.readInt32BE(0);
      if (bytes < 0 || bytes > RESPONSE_MAX_BYTES) return end(() => reject(new Error(`${address} does not speak Kafka's protocol`)));
      if (received.length >= SIZE_BYTES + bytes) end(() => resolve(received.subarray(SIZE_BYTES, SIZE_BYTES + bytes)));
    });
    socket.write(Buffer.concat([size, request]));
  });
}
