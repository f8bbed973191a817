import type { MemoryHost } from "@ottla/host";
import { type Attributes, NetworkError, type Session } from "@ottla/runtime";
import { pb, ProtocolError, readBatchHeader, services } from "@ottla/protocol";
import { answerCall } from "./fake-calls.test.kit.ts";
import type { FakePartition } from "./fake-partition.test.kit.ts";
import { codeOf, type FakeState, type Fault } from "./fake-state.test.kit.ts";

/** A broker for tests, which speaks the client protocol. */
export class FakeBroker {
  readonly nodeId: number;
  readonly host: MemoryHost;
  /** The number of produce requests received. */
  requests = 0;
  clusterId = "fake";
  /** All sessions so far. */
  readonly accepted: Session[] = [];
  /** Why sessions are refused; null if they are not. */
  refusal: { readonly code: string; readonly message: string } | null = null;
  /** Further attributes with which sessions are accepted. */
  attributes: Attributes = {};
  readonly #cluster: FakeState;
  readonly #sessions = new Set<Session>();
  readonly #broken = new Map<Session, Uint8Array[]>();

  private constructor(cluster: FakeState, nodeId: number, host: MemoryHost) {
    this.#cluster = cluster;
    this.nodeId = nodeId;
    this.host = host;
  }

  static async start(cluster: FakeState, nodeId: number, host: MemoryHost): Promise<FakeBroker> {
    const broker = new FakeBroker(cluster, nodeId, host);
    const listening = [services.produce, services.fetch, services.call].map((name) => ({
      name,
      accept: (session: Session): Attributes => broker.#accept(session),
    }));
    await host.network.listen({ host: `broker${nodeId}`, port: 9093 }, listening, { maxFrameBytes: 8 * 1024 * 1024, maxSessions: 100 });
    return broker;
  }

  /** Closes every stream with an error, as when the process dies. */
  breakStreams(): void {
    for (const session of this.#sessions) session.close({ code: "UNAVAILABLE", message: "the broker goes away" });
  }

  #accept(session: Session): Attributes {
    const expected = session.attributes["ottla-node-id"];
    if (expected !== undefined && expected !== String(this.nodeId)) {
      throw new NetworkError({ kind: "rejected", code: "WRONG_NODE", message: `WRONG_NODE: this is node ${this.nodeId}, not ${expected}` });
    }
    if (this.refusal !== null) throw new NetworkError({ kind: "rejected", ...this.refusal });
    this.accepted.push(session);
    this.#sessions.add(session);
    void session.closed.then(() => this.#sessions.delete(session));
    void this.#serve(session);
    return { "ottla-protocol": "1", "ottla-node-id": String(this.nodeId), "ottla-cluster-id": this.clusterId, ...this.attributes };
  }

  async #serve(session: Session): Promise<void> {
    for await (const frame of session.frames) {
      if (session.service === services.call) void this.#call(session, frame);
      else if (session.service === services.fetch) void this.#fetch(session, frame);
      else this.#receive(session, frame);
    }
  }

  /**
   * Handles a produce request. A stream that is to break does so with a delay: meanwhile later requests arrive, and some of them may be
   * carried out too.
   */
  #receive(session: Session, frame: Uint8Array): void {
    const broken = this.#broken.get(session);
    if (broken !== undefined) {
      broken.push(frame);
      return;
    }
    const fault = this.#produce(session, frame);
    if (fault?.kind !== "break") return;
    const behind: Uint8Array[] = [];
    this.#broken.set(session, behind);
    this.#cluster.clock.after(fault.lingersMs ?? 0, () => {
      session.close({ code: "UNAVAILABLE", message: "the stream breaks" });
      for (const each of behind.slice(0, fault.stale ?? 0)) this.#appendAll(pb.ProduceRequest.decode(each), undefined);
    });
  }

  #produce(session: Session, frame: Uint8Array): Fault | undefined {
    const request = pb.ProduceRequest.decode(frame);
    const fault = this.#cluster.onProduce(this.nodeId, this.requests++);
    if (fault?.kind === "silent") return fault;
    if (fault?.kind === "break") {
      if (fault.appended) this.#appendAll(request, undefined);
      return fault;
    }
    const response = pb.ProduceResponse.encode({
      correlationId: request.correlationId,
      partitions: this.#appendAll(request, fault),
      heldMs: 0,
    });
    const answer = (): void => void (request.acks !== 0 && session.send([response]).catch(() => {}));
    if (fault?.kind === "slow") this.#cluster.clock.after(fault.ms, answer);
    else answer();
    return fault;
  }

  #appendAll(request: pb.ProduceRequest, fault: Fault | undefined): pb.ProducedPartition[] {
    return request.partitions.map(({ topicId, partition: index, records }) => {
      const partition = this.#cluster.byId(topicId)?.partitions[index];
      const answer = pb.ProducedPartition.create({ topicId, partition: index, baseOffset: -1, logAppendTimeMs: -1 });
      try {
        if (partition === undefined) throw new ProtocolError("UNKNOWN_TOPIC_ID", "no such topic", { notAppended: true });
        if (partition.leader !== this.nodeId)
          throw new ProtocolError("NOT_LEADER_OR_FOLLOWER", `broker ${partition.leader} leads it`, { notAppended: true });
        if (fault?.kind === "error" && fault.appended !== true) throw new ProtocolError(fault.error, "as scripted", { notAppended: true });
        if (request.transactionalId !== "") this.#join(request.transactionalId, partition, records);
        answer.baseOffset = partition.append(records);
        if (fault?.kind === "error") throw new ProtocolError(fault.error, "as scripted, after the append");
        return answer;
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error;
        return {
          ...answer,
          baseOffset: -1,
          errorCode: error.code,
          errorMessage: error.message,
          notAppended: error.notAppended,
          leader: this.#cluster.hint(this.nodeId, partition),
        };
      }
    });
  }

  #join(transactionalId: string, partition: FakePartition, records: Uint8Array): void {
    const { producerId, producerEpoch } = readBatchHeader(records);
    try {
      this.#cluster.transactions.join({ transactionalId, producerId, producerEpoch }).partitions.add(partition);
    } catch (error) {
      if (!(error instanceof ProtocolError) || error.error !== "PRODUCER_FENCED") throw error;
      throw new ProtocolError("INVALID_PRODUCER_EPOCH", error.message, { notAppended: true });
    }
  }

  async #fetch(session: Session, frame: Uint8Array): Promise<void> {
    const request = pb.FetchRequest.decode(frame);
    const { clock } = this.#cluster;
    const untilMs = clock.monotonicMs() + request.maxWaitMs;
    for (;;) {
      const partitions = this.#readAll(request);
      const full = partitions.some(
        ({ errorCode, records, divergesAt, preferredReplica }) =>
          errorCode !== 0 || records.length > 0 || (divergesAt ?? preferredReplica) !== undefined,
      );
      if (full || clock.monotonicMs() >= untilMs) {
        await session
          .send([pb.FetchResponse.encode({ correlationId: request.correlationId, partitions, errorCode: 0, errorMessage: "" })])
          .catch(() => {});
        return;
      }
      await new Promise<void>((resolve) => clock.after(10, resolve));
    }
  }

  #readAll(request: pb.FetchRequest): pb.FetchedPartition[] {
    let left = request.maxBytes;
    return request.partitions.map(({ topicId, partition: index, fetchOffset, maxBytes, lastEpoch, fromLeader }) => {
      const topic = this.#cluster.byId(topicId);
      const partition = this.#cluster.partitionAt(this.nodeId, topicId, index);
      const answer = pb.FetchedPartition.create({ topicId, partition: index, highWatermark: -1, lastStableOffset: -1, logStartOffset: -1 });
      try {
        if (topic === undefined || partition === undefined) throw new ProtocolError("UNKNOWN_TOPIC_ID", "no such topic");
        const near = fromLeader ? undefined : this.#cluster.racks.get(request.rack);
        if (partition.leader !== this.nodeId && near !== this.nodeId)
          throw new ProtocolError("NOT_LEADER_OR_FOLLOWER", `broker ${partition.leader} leads it`);
        const scripted = this.#cluster.onFetch(topic.name, index, this.nodeId);
        if (scripted !== undefined) throw new ProtocolError(scripted, "as scripted");
        if (near !== undefined && near !== this.nodeId) return { ...answer, leaderEpoch: partition.leaderEpoch, preferredReplica: near };
        const until = request.isolation === 1 ? partition.stableOffset : partition.endOffset;
        const divergesAt = partition.divergesAt(fetchOffset, lastEpoch);
        if (divergesAt !== undefined) return { ...answer, leaderEpoch: partition.leaderEpoch, divergesAt };
        const records = left <= 0 ? new Uint8Array(0) : partition.read(fetchOffset, Math.min(left, maxBytes), until);
        left -= records.length;
        return {
          ...answer,
          highWatermark: partition.endOffset,
          lastStableOffset: partition.stableOffset,
          aborted: request.isolation === 1 ? partition.abortedFrom(fetchOffset) : [],
          logStartOffset: partition.startOffset,
          leaderEpoch: partition.leaderEpoch,
          records,
        };
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error;
        return {
          ...answer,
          errorCode: error.code,
          errorMessage: error.message,
          errorDetails: error.details,
          leader: this.#cluster.hint(this.nodeId, partition),
        };
      }
    });
  }

  async #call(session: Session, frame: Uint8Array): Promise<void> {
    const request = pb.CallRequest.decode(frame);
    const name = request.call.case ?? "nothing";
    this.#cluster.calls.push(name);
    const scripted = this.#cluster.onCall(name, this.nodeId);
    if (scripted === "silent") return;
    const response: pb.CallResponse = { correlationId: request.correlationId, errorCode: 0, errorMessage: "", answer: { case: undefined } };
    if (scripted === undefined || scripted === "lost") {
      try {
        response.answer =
          request.call.case === "consumerHeartbeat"
            ? {
                case: request.call.case,
                value: await this.#cluster.membership.heartbeat(request.call.value, () => this.#sessions.has(session)),
              }
            : answerCall(this.#cluster, this.nodeId, request.call);
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error;
        Object.assign(response, { errorCode: error.code, errorMessage: error.message });
      }
    } else Object.assign(response, { errorCode: codeOf(scripted), errorMessage: "as scripted" });
    if (scripted !== "lost") await session.send([pb.CallResponse.encode(response)]).catch(() => {});
  }
}
