import { delay, type Session } from "@ottla/host";
import { errors, pb, services, uuidFromBytes } from "@ottla/protocol";
import { type FaultyRequests, hasError, OWN_CLIENT_ID } from "./answer-faults.ts";
import type { WatchOptions } from "./kafka-requests.ts";

/** The gRPC call that corresponds to each of Kafka's APIs. */
const callsOfApis: Readonly<Record<string, string>> = {
  Metadata: "metadata",
  CreateTopics: "createTopics",
  DeleteTopics: "deleteTopics",
  ListOffsets: "listOffsets",
  InitProducerId: "initProducerId",
  EndTxn: "endTransaction",
  ConsumerGroupHeartbeat: "consumerHeartbeat",
  OffsetCommit: "commitOffsets",
  OffsetFetch: "fetchOffsets",
  ShareGroupHeartbeat: "shareHeartbeat",
  ShareFetch: "shareFetch",
  ShareAcknowledge: "shareAcknowledge",
};

/** A request of a client that speaks gRPC. */
interface ClientRequest {
  /** The name of the corresponding Kafka API; empty if there is none. */
  readonly api: string;
  readonly correlationId: number;
  readonly content: unknown;
  /** Encodes an error response to this request. */
  refusal(error: { readonly errorCode: number; readonly errorMessage: string }): Uint8Array;
}

/**
 * Wraps a gRPC session of `@ottla/client` to inject the faults that a test has queued in `faults`: errors, and lost or late requests and
 * answers.
 * @returns the session as the broker sees it
 */
export function withInjectedFaults(session: Session, { clock, faults, fetched, onRequest }: WatchOptions): Session {
  const [decodeRequest, decodeResponse] = [requestDecoders[session.service], responseDecoders[session.service]];
  if (decodeRequest === undefined || decodeResponse === undefined) return session;
  const clientId = session.attributes["ottla-client-id"] ?? null;
  /** The faults for answers that are still to come, by correlation id. */
  const responseFaults = new Map<number, FaultyRequests>();

  const requests = async function* (): AsyncGenerator<Uint8Array, void> {
    for await (const frame of session.frames) {
      if (session.service === services.call && clientId !== OWN_CLIENT_ID) {
        const { call } = pb.CallRequest.decode(frame);
        onRequest(call.case ?? "");
      }
      if (session.service === services.fetch)
        for (const { topicId, partition, fetchOffset } of pb.FetchRequest.decode(frame).partitions)
          fetched.recordOffset(clientId, uuidFromBytes(topicId), partition, fetchOffset);
      const request = faults.isEmpty ? null : decodeRequest(frame);
      const injected = request ? faults.take({ name: request.api }, clientId, request.content) : null;
      const fault = injected?.fault;
      if (!request || injected === null || fault === undefined) yield frame;
      else if (fault.kind === "lost-request") session.close();
      else if (fault.kind === "error") {
        const error = { errorCode: errors[fault.error].code, errorMessage: "A test has injected this error" };
        await session.send([request.refusal(error)]);
      } else {
        responseFaults.set(request.correlationId, injected);
        yield frame;
      }
    }
  };

  const { service, attributes, peer, certificate, traffic, closed } = session;
  return {
    service,
    attributes,
    peer,
    certificate,
    traffic,
    closed,
    frames: requests(),
    async send(frame) {
      if (responseFaults.size === 0) return session.send(frame);
      // Copy the frame, because a fault may delay it, and the sender may reuse its buffers as soon as `send` returns.
      const copy = frame.map((part) => part.slice());
      const answer = decodeResponse(Buffer.concat(copy));
      const injected = responseFaults.get(answer.correlationId);
      responseFaults.delete(answer.correlationId);
      if (injected?.fault.kind === "never") return undefined; // drops the answer, but leaves the session open
      if (injected?.fault.kind === "late") await delay(clock, injected.fault.ms);
      if (injected?.fault.kind === "lost-answer") {
        // Break the session in place of the answer, but only if the request succeeded. If it failed, deliver the error and keep the fault
        // for a later request.
        if (!hasError(answer)) return session.close();
        faults.requeue(injected);
      }
      return session.send(copy);
    },
    close: (reason) => session.close(reason),
  };
}

const responseDecoders: Readonly<Record<string, (frame: Uint8Array) => { readonly correlationId: number }>> = {
  [services.produce]: (frame) => pb.ProduceResponse.decode(frame),
  [services.fetch]: (frame) => pb.FetchResponse.decode(frame),
  [services.call]: (frame) => pb.CallResponse.decode(frame),
};

const requestDecoders: Readonly<Record<string, (frame: Uint8Array) => ClientRequest>> = {
  [services.produce](frame) {
    const content = pb.ProduceRequest.decode(frame);
    const { correlationId, partitions } = content;
    const refused = { notAppended: true, baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1, leader: undefined };
    const refusal: ClientRequest["refusal"] = (error) =>
      pb.ProduceResponse.encode({
        heldMs: 0,
        correlationId,
        partitions: partitions.map(({ topicId, partition }) => ({ topicId, partition, ...error, ...refused })),
      });
    return { api: "Produce", correlationId, content, refusal };
  },
  [services.fetch](frame) {
    const content = pb.FetchRequest.decode(frame);
    const { correlationId, partitions } = content;
    const refusal: ClientRequest["refusal"] = (error) =>
      pb.FetchResponse.encode(
        pb.FetchResponse.create({
          correlationId,
          partitions: partitions.map(({ topicId, partition }) => pb.FetchedPartition.create({ topicId, partition, ...error })),
        }),
      );
    return { api: "Fetch", correlationId, content, refusal };
  },
  [services.call](frame) {
    const content = pb.CallRequest.decode(frame);
    const { correlationId, call } = content;
    const api = Object.entries(callsOfApis).find(([, name]) => name === call.case)?.[0] ?? "";
    const refusal: ClientRequest["refusal"] = (error) => pb.CallResponse.encode({ correlationId, ...error, answer: { case: undefined } });
    return { api, correlationId, content, refusal };
  },
};
