// `Admin` relies on TypeScript to find a field that it does not know. Nothing checks the JSON of a request in that way, so
// `deleteTopics` with `{"dryRun":true}` would delete the topics.
import type { Admin } from "@ottla/client";
import { rejectUnknownOptions } from "@ottla/client/internal";

/** Their arguments may hold codecs and a registry, which JSON cannot express. */
type SetupMethod = "apply" | "planSetup" | "describeSetup";
type PublicMethod = Exclude<
  keyof Admin,
  SetupMethod | "knownClusterId" | "knownLeaderEpoch" | "hasHistory" | "batchLimitsOf" | "listSchedules"
>;
/** The fields of `CallOptions` that are internal, or that JSON cannot express. */
type HiddenField = "signal" | "atBroker" | "once" | "silenceMs" | "native";
/** All fields that JSON can give to an argument, or to each of its items if it is a list. */
type Fields<T> = Record<Exclude<T extends readonly (infer Item)[] ? keyof Item : keyof T, HiddenField>, true>;
type FieldsOfEach<Arguments> = { readonly [At in keyof Arguments]: Fields<NonNullable<Arguments[At]>> | typeof unchecked };

/**
 * Marks an argument whose fields are not checked. Names and numbers have no fields. Partitions often have extra ones, because callers pass
 * on what another method has returned.
 */
const unchecked = null;
const call = { timeoutMs: true } as const;
const validated = { ...call, validateOnly: true } as const;
const forced = { ...call, force: true } as const;
const throttled = { ...call, rate: true } as const;
const newTopic = { name: true, partitions: true, replicationFactor: true, assignments: true, configs: true } as const;
const question = { principal: true, host: true, operation: true, resourceType: true, resource: true } as const;
const acl = { ...question, prefixed: true, deny: true } as const;
const aclFilter = { ...acl, concerning: true } as const;

/** The compiler asks for each method, argument and field that `Admin` gains. */
const argumentFields: { readonly [Method in PublicMethod]: FieldsOfEach<Required<Parameters<Admin[Method]>>> } = {
  abortTransaction: [unchecked, { ...call, only: true }],
  acceptBackupLoss: [{ topic: true, partition: true }, call],
  addVoter: [unchecked, call],
  alterConfigs: [{ resource: true, set: true, append: true, subtract: true }, validated],
  alterGroupConfigs: [unchecked, unchecked, validated],
  alterQuotas: [{ user: true, clientId: true, ip: true, limits: true }, validated],
  alterReplicationFactor: [unchecked, unchecked, { ...throttled, ...validated }],
  applyGroupReset: [unchecked, unchecked, forced],
  cancelBalance: [call],
  cancelDrain: [unchecked, call],
  cancelReassignments: [unchecked, call],
  commitGroupOffsets: [unchecked, unchecked, forced],
  createAcls: [acl, forced],
  createPartitions: [unchecked, unchecked, { ...validated, ...forced, assignments: true, ifTopicId: true }],
  createTopic: [newTopic, { ...validated, ifNotExists: true }],
  createTopics: [newTopic, { ...validated, ifNotExists: true }],
  deleteAcls: [aclFilter, { ...validated, ...forced }],
  deleteGroupOffsets: [unchecked, unchecked, call],
  deleteGroups: [unchecked, call],
  deleteRecords: [unchecked, call],
  deleteTopics: [unchecked, call],
  deleteUsers: [unchecked, call],
  describeAcls: [aclFilter, call],
  describeBackup: [call],
  describeBalance: [call],
  describeChanges: [{ ...call, topic: true, limit: true }],
  describeCluster: [call],
  describeConfigs: [unchecked, { ...call, names: true }],
  describeEvents: [{ ...call, after: true, limit: true }],
  describeGroupConfigs: [unchecked, call],
  describeGroups: [unchecked, call],
  describeHealth: [call],
  describeLogDirs: [{ ...call, nodes: true }],
  describeQuorum: [call],
  describeTopicClients: [unchecked, call],
  describeTopics: [unchecked, call],
  describeTraffic: [call],
  describeTransactions: [unchecked, call],
  drainBroker: [unchecked, throttled],
  drainingBroker: [unchecked, { ...throttled, intervalMs: true }],
  electLeaders: [unchecked, { ...call, unclean: true, broker: true }],
  estimateDeletion: [{ resource: true, set: true, append: true, subtract: true }, call],
  explainAccess: [question, call],
  fetchGroupOffsets: [unchecked, unchecked, call],
  groupHistory: [unchecked, call],
  groupLag: [unchecked, { ...call, ages: true }],
  groupLagHistory: [unchecked, { ...call, sinceMs: true }],
  listGroups: [call],
  listOffsets: [unchecked, { ...call, isolation: true }],
  listQuotas: [call],
  listReassignments: [call],
  listTopics: [call],
  listTransactions: [{ ...call, unfinished: true }],
  listUsers: [call],
  planBalance: [call],
  planGroupReset: [unchecked, unchecked, unchecked, forced],
  reassignPartitions: [unchecked, throttled],
  removeBroker: [unchecked, call],
  removeVoter: [unchecked, call],
  repairBackup: [call],
  replaceVoter: [unchecked, call],
  resetGroupOffsets: [unchecked, unchecked, unchecked, forced],
  resetShareGroup: [unchecked, unchecked, forced],
  resolveTransaction: [unchecked, call],
  setPasswords: [{ name: true, password: true, iterations: true }, call],
  shareProgress: [unchecked, call],
  startBalance: [throttled],
  takeOverBackup: [{ ...call, acceptLoss: true }],
  updateFeature: [unchecked, unchecked, validated],
};

/** The methods of `Admin` that the HTTP API offers. */
export const adminMethods = Object.keys(argumentFields);

/** Rejects the arguments and fields that the method would ignore.
 * @throws OptionError; TypeError for too many arguments */
export function rejectUnknownFields(method: string, args: readonly unknown[]): void {
  const expected = argumentFields[method as PublicMethod];
  if (args.length > expected.length) throw new TypeError(`${method} takes at most ${expected.length} arguments`);
  for (const [at, fields] of expected.entries()) {
    if (fields === unchecked) continue;
    const known = Object.keys(fields);
    for (const item of [args[at]].flat()) if (typeof item === "object" && item !== null) rejectUnknownOptions(method, item, known);
  }
}
