// The part of this package that needs nothing of Node.js. The console's page is bundled with it in place of the index.

export { binaryText, type BinaryType, binaryTypes, guessBinaryType } from "./binary-types.ts";
export { deletesMore, type DeletionEstimate, describeDeletion } from "./deletion-estimate.ts";
export { acceptedForms, inUnit, plainSettingValue, type Unit, unitOfSetting } from "./units.ts";
export { describeHold, holdNeedsAttention } from "./share-holds.ts";
export { describeResetJobs } from "./reset-jobs.ts";
export { gatherGroupFacts, isRebalancing, jobCounts, memberName, partitionName } from "./group-verdict/facts.ts";
export { judgeGroup, limitToVisibleTopics } from "./group-verdict/judge-group.ts";
export { describeOverdue } from "./overdue-schedule.ts";
export { describeUnreplicated } from "./unreplicated.ts";
export { escapeControlCharacters, ottlaCommand, shellQuote } from "./shell.ts";
export {
  OWN_TOPIC_PREFIX,
  ownerOfStreamTopic,
  type StreamState,
  streamRewindAdvice,
  streamStateOf,
  streamTopic,
  withStreamState,
} from "./stream-topics.ts";
export { ONLY_FOR } from "./batch/only-for.ts";
export { defaultDeadLetterTopic } from "./dead-letter-topic.ts";
export { CONSOLE_CLIENT_ID, recentClientLines, type TopicClient, type TopicClients, topicClientsCaveats } from "./topic-clients.ts";
export { withoutManyUnused } from "./unused-groups.ts";
export { parseTypedTime, type TypedTime, zoneName } from "./typed-time.ts";
export { beginsWithCondition, type Condition, type Expression, parseWhere, WhereSyntaxError } from "./where-syntax.ts";
export { limits } from "./limits.ts";
