import type { QuotaSetup, Setup } from "@ottla/client";
import { formatQuotaTarget, parsePrincipal, parseQuotaTarget } from "@ottla/client/internal";
import { escapeControlCharacters, formatPrincipal } from "@ottla/protocol";

const NAMES_MAX = 10;

/**
 * Lists what a cluster has and a file does not name. Without this, "the cluster agrees" would hide a setting that was added by hand, and
 * a topic that was deleted from the file but is still there. A file without `topics` or `quotas` leaves those to others.
 * @param present the cluster's own set-up
 */
export function leftOutLines(file: Setup, present: Setup): string[] {
  const [named, existing] = [settingsByTopic(file), settingsByTopic(present)];
  const isOpenEnded = (field: object | undefined): boolean => field === undefined || file.partial === true;
  const keysBeyond = (all: object = {}, own?: object): string[] =>
    isOpenEnded(own) ? without(Object.keys(all), Object.keys(own ?? {})) : [];
  const namedSubjects = new Set(subjectsOf(file));
  const lines = {
    defaults: keysBeyond(present.defaults, file.defaults),
    topics: file.topics && without([...existing.keys()], [...named.keys()]),
    settings: [...named].flatMap(([topic, settings]) => without(existing.get(topic) ?? [], settings).map((name) => `${name} of ${topic}`)),
    schemas: subjectsOf(present).filter((subject) => named.has(subject.replace(/-(?:key|value)$/, "")) && !namedSubjects.has(subject)),
    "groups with settings": keysBeyond(present.groups, file.groups),
    // A worker may have set these settings by itself, so they do not count as a difference from the file.
    "settings of groups": Object.entries(file.groups ?? {}).flatMap(([group, own]) =>
      without(Object.keys(present.groups?.[group] ?? {}), Object.keys(own)).map((name) => `${name} of ${group}`),
    ),
    "users with permissions": isOpenEnded(file.users) ? without(usersOf(present), usersOf(file)) : [],
    quotas: file.quotas && without((present.quotas ?? []).map(targetOf), file.quotas.map(targetOf)),
  };
  return Object.entries(lines).flatMap(([kind, names = []]) => {
    const more = names.length > NAMES_MAX ? `, and ${names.length - NAMES_MAX} more` : "";
    return names.length === 0 ? [] : escapeControlCharacters(`${kind}: ${names.slice(0, NAMES_MAX).join(", ")}${more}`);
  });
}

function without(names: readonly string[], known: readonly string[]): string[] {
  return [...new Set(names).difference(new Set(known))];
}

function settingsByTopic({ topics = [] }: Setup): Map<string, string[]> {
  return new Map(topics.map((topic) => (typeof topic === "string" ? [topic, []] : [topic.name, Object.keys(topic.configs ?? {})])));
}

function subjectsOf({ topics = [] }: Setup): string[] {
  return topics.flatMap((topic) =>
    typeof topic === "string" ? [] : (["key", "value"] as const).flatMap((part) => (topic[part] ? `${topic.name}-${part}` : [])),
  );
}

function usersOf({ users = {} }: Setup): string[] {
  return Object.keys(users).map((user) => formatPrincipal(parsePrincipal(user)));
}

function targetOf(quota: QuotaSetup): string {
  return formatQuotaTarget(parseQuotaTarget(quota));
}
