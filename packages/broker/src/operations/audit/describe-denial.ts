import { type AuditedChange, quotaEntityText } from "@ottla/metadata";
import { aclAsCommandArguments, pb } from "@ottla/protocol";
import { shownSetting } from "@ottla/settings";
import type { Denial } from "../../access/access.ts";

type Call = Exclude<pb.CallRequest["call"], { case: undefined }>;

/** More would not fit an entry. */
const MAX_LISTED = 50;

/** Says what a client was denied. It takes only chosen fields from the request, because others may be secret. */
export function describeDenial({ client: { attempt }, operation, type, name }: Denial): AuditedChange {
  const call = { case: attempt?.call, value: attempt?.request } as Call;
  const after = attempt?.request === undefined ? "" : requested(call, type, name);
  return { resourceType: type, resource: type === "cluster" ? "" : name, item: attempt?.call ?? operation, after };
}

function requested({ case: call, value }: Call, type: Denial["type"], name: string): string {
  const list = <T>(items: readonly T[], textOf: (item: T) => string): string => items.slice(0, MAX_LISTED).map(textOf).join(", ");
  const setting = (each: { name: string; value?: string | undefined }): string =>
    each.value === undefined ? each.name : `${each.name}=${shownSetting(each.name, each.value)}`;
  switch (call) {
    case "alterConfigs": {
      const { RESOURCE_TOPIC, RESOURCE_GROUP } = pb.ResourceType;
      const typeOf = (each: pb.AlterResource): Denial["type"] =>
        each.type === RESOURCE_TOPIC ? "topic" : each.type === RESOURCE_GROUP ? "group" : "cluster";
      return list(
        value.resources.find((each) => typeOf(each) === type && (type === "cluster" || each.name === name))?.changes ?? [],
        setting,
      );
    }
    case "createTopics":
      return list(value.topics.find((each) => each.name === name)?.configs ?? [], setting);
    case "createPartitions":
      return String(value.topics.find((each) => each.name === name)?.total ?? "");
    case "createAcls":
      return list(value.acls, aclAsCommandArguments);
    case "alterUsers":
      return list(value.changes, ({ user }) => user);
    case "alterQuotas":
      return list(value.changes, ({ entity, set }) => `${quotaEntityText(entity)} ${list(set, (each) => `${each.key}=${each.value}`)}`);
    default:
      return "";
  }
}
