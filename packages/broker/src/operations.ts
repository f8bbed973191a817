import { changingCalls, type Requirement, requiredRights } from "@ottla/metadata";
import { type pb, ProtocolError } from "@ottla/protocol";
import { requireClusterRight } from "./access/checks.ts";
import { withoutStackTracesIfMany } from "./bulk.ts";
import { describeChanges } from "./operations/audit/describe-changes.ts";
import { describeAcls, describeQuotas, describeUsers, explainAccess } from "./operations/cluster/access.ts";
import { describeBalance } from "./operations/cluster/describe-balance.ts";
import { describeCluster } from "./operations/cluster/describe-cluster.ts";
import { checkFeature, checkReassignments, checkReplicationFactor } from "./operations/cluster/invalid-calls.ts";
import { configEntries } from "./operations/configs/config-entries.ts";
import { configResources } from "./operations/configs/config-resources.ts";
import { alterConfigs, describeConfigs } from "./operations/configs/configs.ts";
import type { BrokerComponents } from "./operations/components.ts";
import type { RequestContext } from "./operations/context.ts";
import { deleteRecords } from "./operations/records/delete-records.ts";
import { describeProducers } from "./operations/records/describe-producers.ts";
import { epochEnd } from "./operations/records/epoch-end.ts";
import { fetch } from "./operations/records/fetch.ts";
import { commitOffsets, deleteOffsets, fetchOffsets } from "./operations/groups/group-offsets.ts";
import { deleteGroups, describeGroups, findGroups, groupHistory, groupLagHistory, listGroups } from "./operations/groups/groups.ts";
import { consumerHeartbeat, heartbeatGroup, joinGroup, leaveGroup, syncGroup } from "./operations/groups/members.ts";
import {
  countNamedItems,
  LargeCalls,
  limitCreatedTopics,
  limitDescribedResources,
  limitRepeatedPartitions,
} from "./operations/item-limits.ts";
import { resolveTransaction } from "./operations/transactions/resolve-transaction.ts";
import { importBatches } from "./operations/records/import-batches.ts";
import { listOffsets } from "./operations/records/list-offsets.ts";
import { describeLogDirs } from "./operations/cluster/log-dirs.ts";
import { describeTraffic } from "./operations/cluster/traffic.ts";
import { metadata } from "./operations/topics/metadata.ts";
import { produce } from "./operations/records/produce.ts";
import { relayOperation } from "./operations/relay.ts";
import { shareAcknowledge } from "./operations/share/acknowledge.ts";
import { shareFetch } from "./operations/share/fetch.ts";
import { shareHeartbeat } from "./operations/share/heartbeat.ts";
import { alterShareOffsets, deleteShareOffsets, describeShareOffsets } from "./operations/share/offsets.ts";
import { limitReclaimedLocks, shareReclaim } from "./operations/share/reclaim.ts";
import { describeTopicClients } from "./operations/topics/topic-clients.ts";
import { createPartitions, createTopics, deleteTopics } from "./operations/topics/topics.ts";
import {
  abortTransaction,
  abortTransactionOf,
  describeTransactions,
  endNumberedTransaction,
  endTransaction,
  initProducer,
  initProducerId,
  joinTransaction,
} from "./operations/transactions/transactions.ts";

/**
 * An operation that a broker offers to clients, independent of their protocol. When a whole request fails, `answer` throws a ProtocolError;
 * when one part of it fails, the error is in the result for that part.
 */
interface Operation<Request, Answer> {
  /**
   * The rights (ACL operations) that the operation needs, and the quota that it is charged to. The right on the whole cluster is checked
   * before `answer` is called. `answer` checks the rights on the resources that the request names.
   */
  readonly needs: Requirement | ((request: Request) => Requirement);
  /** Throws for a request beyond a limit that only this operation has. */
  readonly limit?: (request: Request) => void;
  /**
   * Whether it waits for records or replicas, so that many are in progress in ordinary use. It then does not count among the large calls.
   */
  readonly waits?: boolean;
  /** The handler. */
  readonly answer: (components: BrokerComponents, context: RequestContext, request: Request) => Answer;
}

/** The name of a call in client.proto, which defines Ottla's gRPC API. A call is one request with one response. */
type Call = NonNullable<pb.CallRequest["call"]["case"]>;
type CallOf<Name extends Call> = Extract<pb.CallRequest["call"], { case: Name }>["value"];
type AnswerTo<Name extends Call> = Extract<pb.CallResponse["answer"], { case: Name }>["value"];

/** Every call of client.proto, under its name. A `relayOperation` only forwards its call to the controllers. Its optional second argument
 * validates the call first. */
const calls = {
  metadata: { needs: requiredRights.metadata, answer: metadata },
  createTopics: { needs: requiredRights.createTopics, limit: limitCreatedTopics, answer: createTopics },
  deleteTopics: { needs: requiredRights.deleteTopics, answer: deleteTopics },
  createPartitions: { needs: requiredRights.createPartitions, answer: createPartitions },
  describeConfigs: { needs: requiredRights.describeConfigs, limit: limitDescribedResources, answer: describeConfigs },
  alterConfigs: { needs: requiredRights.alterConfigs, answer: alterConfigs },

  listOffsets: { needs: requiredRights.listOffsets, answer: listOffsets },
  deleteRecords: { needs: requiredRights.deleteRecords, answer: deleteRecords },
  importBatches: { needs: requiredRights.importBatches, answer: importBatches },

  initProducerId: { needs: requiredRights.initProducerId, answer: initProducerId },
  endTransaction: { needs: requiredRights.endTransaction, answer: endTransaction },
  describeTransactions: { needs: requiredRights.describeTransactions, answer: describeTransactions },
  abortTransaction: { needs: requiredRights.abortTransaction, answer: abortTransaction },
  resolveTransaction: { needs: requiredRights.resolveTransaction, answer: resolveTransaction },

  consumerHeartbeat: { needs: requiredRights.consumerHeartbeat, answer: consumerHeartbeat },
  commitOffsets: { needs: requiredRights.commitOffsets, answer: commitOffsets },
  fetchOffsets: { needs: requiredRights.fetchOffsets, limit: limitRepeatedPartitions, answer: fetchOffsets },
  deleteOffsets: { needs: requiredRights.deleteOffsets, answer: deleteOffsets },
  listGroups: { needs: requiredRights.listGroups, answer: listGroups },
  describeGroups: { needs: requiredRights.describeGroups, answer: describeGroups },
  groupHistory: { needs: requiredRights.groupHistory, answer: groupHistory },
  groupLagHistory: { needs: requiredRights.groupLagHistory, answer: groupLagHistory },
  deleteGroups: { needs: requiredRights.deleteGroups, answer: deleteGroups },

  shareHeartbeat: { needs: requiredRights.shareHeartbeat, answer: shareHeartbeat },
  shareFetch: { needs: requiredRights.shareFetch, waits: true, answer: shareFetch },
  shareAcknowledge: { needs: requiredRights.shareAcknowledge, answer: shareAcknowledge },
  shareReclaim: { needs: requiredRights.shareReclaim, limit: limitReclaimedLocks, waits: true, answer: shareReclaim },
  describeShareOffsets: { needs: requiredRights.describeShareOffsets, limit: limitRepeatedPartitions, answer: describeShareOffsets },
  alterShareOffsets: { needs: requiredRights.alterShareOffsets, answer: alterShareOffsets },

  describeCluster: { needs: requiredRights.describeCluster, answer: describeCluster },
  describeLogDirs: { needs: requiredRights.describeLogDirs, limit: limitRepeatedPartitions, answer: describeLogDirs },
  describeQuorum: { needs: requiredRights.describeQuorum, answer: relayOperation("describeQuorum") },
  describeTopicClients: { needs: requiredRights.describeTopicClients, answer: describeTopicClients },
  describeTraffic: { needs: requiredRights.describeTraffic, answer: describeTraffic },
  describeEvents: { needs: requiredRights.describeEvents, answer: relayOperation("describeEvents") },
  describeChanges: { needs: requiredRights.describeChanges, answer: describeChanges },
  describeBackup: { needs: requiredRights.describeBackup, answer: relayOperation("describeBackup") },
  alterBackup: { needs: requiredRights.alterBackup, answer: relayOperation("alterBackup") },
  reassignPartitions: { needs: requiredRights.reassignPartitions, answer: relayOperation("reassignPartitions", checkReassignments) },
  alterReplicationFactor: {
    needs: requiredRights.alterReplicationFactor,
    answer: relayOperation("alterReplicationFactor", checkReplicationFactor),
  },
  electLeaders: { needs: requiredRights.electLeaders, answer: relayOperation("electLeaders") },
  describeBalance: { needs: requiredRights.describeBalance, answer: describeBalance },
  alterBalance: { needs: requiredRights.alterBalance, answer: relayOperation("alterBalance") },
  drainBroker: { needs: requiredRights.drainBroker, answer: relayOperation("drainBroker") },
  removeBroker: { needs: requiredRights.removeBroker, answer: relayOperation("removeBroker") },
  changeVoters: { needs: requiredRights.changeVoters, answer: relayOperation("changeVoters") },
  updateFeatures: { needs: requiredRights.updateFeatures, answer: relayOperation("updateFeatures", checkFeature) },

  describeAcls: { needs: requiredRights.describeAcls, answer: describeAcls },
  // Every client may ask about its own rights, which an empty `principal` stands for.
  explainAccess: { needs: ({ principal }) => (principal === "" ? {} : requiredRights.explainAccess), answer: explainAccess },
  createAcls: { needs: requiredRights.createAcls, answer: relayOperation("createAcls") },
  deleteAcls: { needs: requiredRights.deleteAcls, answer: relayOperation("deleteAcls") },
  describeUsers: { needs: requiredRights.describeUsers, answer: describeUsers },
  alterUsers: { needs: requiredRights.alterUsers, answer: relayOperation("alterUsers") },
  describeQuotas: { needs: requiredRights.describeQuotas, answer: describeQuotas },
  alterQuotas: { needs: requiredRights.alterQuotas, answer: relayOperation("alterQuotas") },
} satisfies { readonly [Name in Call]: Operation<CallOf<Name>, AnswerTo<Name> | Promise<AnswerTo<Name>>> };

/** The operations that are not calls: those with their own stream in client.proto, and those that exist only in Kafka's protocol. */
const otherOperations = {
  produce: { needs: requiredRights.produce, waits: true, answer: produce },
  fetch: { needs: requiredRights.fetch, waits: true, answer: fetch },
  // Kafka's OffsetForLeaderEpoch.
  epochEnd: { needs: requiredRights.epochEnd, answer: epochEnd },
  describeProducers: { needs: requiredRights.describeProducers, answer: describeProducers },
  configResources: { needs: requiredRights.listConfigResources, answer: configResources },
  configEntries: { needs: requiredRights.describeConfigs, answer: configEntries },

  joinGroup: { needs: requiredRights.joinGroup, answer: joinGroup },
  syncGroup: { needs: requiredRights.joinGroup, answer: syncGroup },
  heartbeatGroup: { needs: requiredRights.joinGroup, answer: heartbeatGroup },
  leaveGroup: { needs: requiredRights.joinGroup, answer: leaveGroup },
  findGroups: { needs: requiredRights.describeGroups, answer: findGroups },
  deleteShareOffsets: { needs: requiredRights.deleteShareOffsets, answer: deleteShareOffsets },

  // As `initProducerId`, for a transactional producer, which may name the id and epoch that it had so far.
  initProducer: { needs: requiredRights.initProducerId, answer: initProducer },
  // Adds partitions or a group to a transaction, as Kafka's AddPartitionsToTxn and AddOffsetsToTxn do.
  joinTransaction: { needs: requiredRights.joinTransaction, answer: joinTransaction },
  // As `endTransaction`, for a producer that may keep its epoch.
  endNumberedTransaction: { needs: requiredRights.endTransaction, answer: endNumberedTransaction },
  // As `abortTransaction`, by producer id instead of transactional id.
  abortTransactionOf: { needs: requiredRights.abortTransaction, answer: abortTransactionOf },
};

const operations = { ...calls, ...otherOperations };

type Name = keyof typeof operations;
type RequestOf<Answer> = Answer extends (...args: [BrokerComponents, RequestContext, infer Request]) => unknown ? Request : never;
type Requests = { [N in Name]: RequestOf<(typeof operations)[N]["answer"]> };
type Answers = { [N in Name]: ReturnType<(typeof operations)[N]["answer"]> };

// These mapped types let the compiler infer the request and answer types from an operation's name.
const byName: { readonly [N in Name]: Operation<Requests[N], Answers[N]> } = operations;
const byCall: { readonly [C in Call]: Operation<CallOf<C>, AnswerTo<C> | Promise<AnswerTo<C>>> } = calls;

/** Dispatches client requests by name to the broker's operations. The Kafka and the gRPC listeners both call it. */
export class Operations {
  readonly #components: BrokerComponents;
  readonly #largeCalls = new LargeCalls();

  constructor(components: BrokerComponents) {
    this.#components = components;
  }

  /** Checks the client's right on the cluster, if the operation needs one, and the limits on items, and executes the operation.
   * @throws ProtocolError CLUSTER_AUTHORIZATION_FAILED, MESSAGE_TOO_LARGE, and what the operation throws */
  call<N extends Name>(name: N, context: RequestContext, request: Requests[N]): Answers[N] {
    return this.#execute(withAttempt(context, name, request), byName[name], request);
  }

  /** As {@link call}, for messages of client.proto.
   * @throws ProtocolError INVALID_REQUEST for a call that a later version has added */
  async answer(context: RequestContext, call: pb.CallRequest["call"]): Promise<pb.CallResponse["answer"]> {
    if (call.case === undefined)
      throw new ProtocolError("INVALID_REQUEST", "The request contains no call that this version of Ottla supports");
    return this.#answerCall(context, call);
  }

  #answerCall<C extends Call>(
    context: RequestContext,
    { case: name, value }: { [N in C]: { readonly case: N; readonly value: CallOf<N> } }[C],
  ): Promise<{ [N in C]: { case: N; value: AnswerTo<N> } }[C]> {
    const answered = new Promise<AnswerTo<C>>((resolve) => resolve(this.#execute(withAttempt(context, name, value), byCall[name], value)));
    return answered.then((answer) => ({ case: name, value: answer }));
  }

  #execute<Request, Answer>(
    context: RequestContext,
    { needs, limit, waits, answer }: Operation<Request, Answer>,
    request: Request,
  ): Answer {
    const components = this.#components;
    requireClusterRight(components, context, typeof needs === "function" ? needs(request) : needs);
    const count = countNamedItems(request);
    limit?.(request);
    const run = (): Answer => withoutStackTracesIfMany(count, () => answer(components, context, request));
    return waits ? run() : this.#largeCalls.run(count, run);
  }
}

/** Notes in the context of an administrator's request what it attempts, for the case that it is denied. */
function withAttempt(context: RequestContext, call: string, request: unknown): RequestContext {
  const isReset = call === "commitOffsets" && (request as pb.CommitOffsetsCall).reset !== undefined;
  if (!isReset && !changingCalls.has(call)) return context;
  const { validateOnly = false } = request as { validateOnly?: boolean };
  return { ...context, attempt: validateOnly ? null : { call, request } };
}
