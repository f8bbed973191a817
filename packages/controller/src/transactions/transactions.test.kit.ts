import { errorName, type pb } from "@ottla/protocol";
import { Decisions } from "../commands/decisions.test.kit.ts";

type Kind = NonNullable<pb.Command["command"]["case"]>;
type CommandOf<K extends Kind> = Extract<pb.Command["command"], { case: K }>["value"];
type ReplyOf<K extends Kind> = Extract<pb.CommandReply["reply"], { case: K }>["value"];

/** A cluster with topic `t` of three partitions, and helpers that send the commands of transactional producers. */
export class Rig {
  readonly decisions: Decisions;

  constructor(...options: ConstructorParameters<typeof Decisions>) {
    this.decisions = new Decisions(...options);
    this.decisions.broker(1, 1);
    this.decisions.create({ name: "t", partitions: 3 }, { name: "u", partitions: 1 });
  }

  /** The reply, or the name of the error. */
  ask<K extends Kind>(kind: K, value: CommandOf<K>): ReplyOf<K> | string {
    const { errorCode, reply } = this.decisions.command(1, { case: kind, value } as pb.Command["command"]);
    const answer: unknown = errorCode === 0 && reply.case !== undefined ? reply.value : errorName(errorCode);
    return answer as ReplyOf<K> | string;
  }

  begin(transactionalId = "tx", former?: pb.TransactionalProducer): pb.TransactionalProducer {
    const reply = this.ask("initProducer", { transactionalId, timeoutMs: 1000, former });
    if (typeof reply === "string") throw new Error(reply);
    const { producerId, producerEpoch } = reply;
    return { transactionalId, producerId, producerEpoch };
  }

  join(producer: pb.TransactionalProducer, ...partitions: number[]): number | string {
    const joined = [{ topicId: this.decisions.topicId("t"), partitions }];
    const reply = this.ask("joinTransaction", { producer, partitions: joined, group: "", onlyCheck: false, expectedNumber: 0 });
    return typeof reply === "string" ? reply : reply.number;
  }

  end(producer: pb.TransactionalProducer, commit: boolean, raiseEpoch = true): pb.TransactionalProducer | string {
    const reply = this.ask("endTransaction", { producer, commit, raiseEpoch, expectedNumber: 0 });
    return typeof reply === "string" ? reply : { ...producer, producerId: reply.producerId, producerEpoch: reply.producerEpoch };
  }

  commitOffset(offset: number, transaction?: pb.TransactionalProducer): string {
    const offsets = [{ topicId: this.decisions.topicId("t"), partition: 0, offset, leaderEpoch: -1, metadata: "" }];
    const reply = this.ask("commitOffsets", { group: "g", member: undefined, retentionMs: 0, transaction, offsets });
    return typeof reply === "string" ? reply : errorName(reply.offsets[0]?.errorCode ?? -1);
  }

  get committedOffset(): [offset: number, pending: boolean] {
    const reply = this.ask("fetchOffsets", { group: "g", partitions: [{ topicId: this.decisions.topicId("t"), partition: 0 }] });
    const [found] = typeof reply === "string" ? [] : reply.offsets;
    return [found?.offset ?? Number.NaN, found?.pending ?? false];
  }

  /** The pending marker of the producer's last transaction, with the partitions that have not confirmed it yet. */
  owed({ producerId }: pb.TransactionalProducer): pb.MarkersRecord | undefined {
    return this.decisions.state.markers.get(producerId);
  }

  /** Confirms the producer's pending marker for all its partitions, or only for the partition `only`. */
  confirm(producer: pb.TransactionalProducer, only?: number): void {
    const marker = this.owed(producer);
    if (!marker) throw new Error("nothing is owed");
    const { producerId, producerEpoch, number } = marker;
    const markers = marker.partitions.flatMap(({ topicId, partitions }) =>
      partitions
        .filter((partition) => only === undefined || partition === only)
        .map((partition) => ({ producerId, producerEpoch, number, topicId, partition })),
    );
    this.ask("confirmMarkers", { markers, tellsNextLeader: true });
  }

  stateOf(transactionalId: string): pb.TransactionState | undefined {
    return this.decisions.state.transactions.get(transactionalId)?.state;
  }
}
