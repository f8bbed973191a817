import { NOT_LISTED, requiredRights } from "@ottla/metadata";
import { CLUSTER_RESOURCE, needsLevel16Forms, type pb, ProtocolError } from "@ottla/protocol";
import { requireRight } from "../../access/checks.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { relay } from "../relay.ts";

/** The items of topics and groups that tell nothing of their settings. */
const NO_SETTINGS: ReadonlySet<string> = new Set(["partitions", "replicas", "leaders", "start offsets", "offsets", "group", NOT_LISTED]);

/** Returns a page of the history of changes. The client gets only the entries whose present values it may read too.
 * @throws ProtocolError UNSUPPORTED_VERSION below metadata.version 17, TOPIC_AUTHORIZATION_FAILED */
export async function describeChanges(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  call: pb.DescribeChangesCall,
): Promise<pb.DescribeChangesAnswer> {
  const { access, image } = components;
  if (needsLevel16Forms(image.metadataVersion))
    throw new ProtocolError(
      "UNSUPPORTED_VERSION",
      `Changes are recorded from metadata.version 17 on, and the cluster runs ${image.metadataVersion}; once all nodes are upgraded, run: ottla feature upgrade`,
    );
  if (call.topic !== "") requireRight(components, context, requiredRights.describeChanges, "topic", call.topic);
  const maySee = ({ resourceType: type, resource, topic, item, denied, after }: pb.AuditEntry): boolean => {
    if (topic !== "" && !access.wouldAllow(context, "describe", "topic", topic)) return false;
    if (type === "transactionalId") return access.wouldAllow(context, "describe", type, resource);
    const hasSettings = !NO_SETTINGS.has(item) && !(denied && after === "");
    if (type === "topic" || type === "group")
      return access.wouldAllow(context, hasSettings ? "describeConfigs" : "describe", type, resource);
    const hasClusterSettings = type === "broker" || type === "quota" || (type === "cluster" && denied && hasSettings);
    return !hasClusterSettings || access.wouldAllow(context, "describeConfigs", "cluster", CLUSTER_RESOURCE);
  };
  const page = await relay(components, context, "describeChanges", call);
  return { ...page, entries: page.entries.filter(maySee) };
}
