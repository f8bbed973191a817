import { defaultDeadLetterTopic } from "@ottla/protocol";
import { callAdmin, request } from "../api.ts";

const CANDIDATES_MAX = 8;
const MAY_HOLD_DEAD_LETTERS = /dead|dlq|dlt|fail|error|reject|poison/i;
/** The headers in which Ottla's clients, brokers (KIP-1191) and Spring name the group that dead-lettered a record. */
const GROUP_HEADERS = new Set(["dead-letter.group", "__dlq.errors.group", "kafka_dlt-original-consumer-group"]);

/**
 * Finds a group's dead-letter topics. Only a share group has a setting and a default for that. The consumer's code may name others, so the
 * latest records of topics with a telling name are checked for the group's id.
 */
export async function findDeadLetterTopics(group: string, isShare: boolean, topics: readonly string[]): Promise<string[]> {
  const [all, settings] = await Promise.all([
    callAdmin("listTopics"),
    isShare ? callAdmin("describeGroupConfigs", group).catch(() => []) : [],
  ]);
  const configured = settings.find(({ name }) => name === "errors.deadletterqueue.topic.name")?.value ?? "";
  const found = [...new Set(isShare ? [configured, defaultDeadLetterTopic(group)] : [])].filter((name) => all.includes(name));
  const isRelated = (name: string): boolean => [group, ...topics].some((part) => name.includes(part));
  const candidates = all
    .filter((name) => MAY_HOLD_DEAD_LETTERS.test(name) && !topics.includes(name) && !found.includes(name))
    .sort((one, other) => Number(isRelated(other)) - Number(isRelated(one)))
    .slice(0, CANDIDATES_MAX);
  // A topic that the user may not read is not linked.
  for (const topic of candidates) if (await hasDeadLetterOf(group, topic).catch(() => false)) found.push(topic);
  return found;
}

async function hasDeadLetterOf(group: string, topic: string): Promise<boolean> {
  const query = new URLSearchParams({ from: "-20", contains: group, limit: "10" });
  const response = await request(`api/topics/${encodeURIComponent(topic)}/records?${query.toString()}`, { silenceMs: 10_000 });
  return (await response.text())
    .split("\n")
    .filter((line) => line.trim() !== "")
    .some((line) => {
      const { headers = [] } = JSON.parse(line) as { headers?: [string, unknown][] | Record<string, unknown> };
      return (Array.isArray(headers) ? headers : Object.entries(headers)).some(
        ([name, value]) => GROUP_HEADERS.has(name) && value === group,
      );
    });
}
