import { bool } from "../setting-types.ts";
import { InvalidValue, type Setting } from "../setting.ts";

const STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
/** Other names that Kafka's own authorizer has had. */
const FORMER_AUTHORIZERS = ["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"];

/** The settings for authorization (ACLs). */
export const accessSettings = {
  authorizerClassName: authorizer(
    "Whether ACLs (see ottla acl) are enforced. If empty, every client may do everything. With acl, or the name of Kafka's StandardAuthorizer, a client may do only what an ACL allows, or what super.users and allow.everyone.if.no.acl.found allow. Give every node of the cluster the same value.",
  ),
  superUsers: principals(
    "The principals that may do everything regardless of ACLs, such as User:admin;User:CN=ops,O=Example. A client that has not authenticated is User:ANONYMOUS.",
  ),
  allowEveryoneIfNoAclFound: bool({
    default: false,
    doc: "Whether every client may use a topic, a group or another resource that has no ACL.",
  }),
} as const;

function authorizer(doc: string): Setting<"" | "acl"> {
  const allowed = `acl or ${STANDARD_AUTHORIZER}, which mean the same, or empty`;
  return {
    type: "string",
    default: "",
    allowed,
    doc,
    parse(text) {
      const name = text.trim();
      if (name === "") return "";
      if (name === "acl" || name === STANDARD_AUTHORIZER || FORMER_AUTHORIZERS.includes(name)) return "acl";
      throw new InvalidValue(`must be ${allowed}: custom authorizers cannot be loaded`);
    },
    format: (value) => (value === "" ? "" : STANDARD_AUTHORIZER),
  };
}

/** A list of principals with semicolons between them, because names in certificates contain commas. */
function principals(doc: string): Setting<readonly string[]> {
  const allowed = "principals such as User:alice, separated by semicolons, or empty";
  return {
    type: "string",
    default: [],
    allowed,
    doc,
    parse(text) {
      const names = text
        .split(";")
        .map((name) => name.trim())
        .filter((name) => name !== "");
      for (const name of names) {
        if (!/^User:./u.test(name)) throw new InvalidValue(`has the entry "${name}"; a principal begins with User:, as in User:${name}`);
        if (name === "User:*")
          throw new InvalidValue("names User:*, which is not a user; leave authorizer.class.name empty to allow everything");
        if (/,\s*User:/u.test(name)) throw new InvalidValue(`has the entry "${name}"; write semicolons between principals`);
      }
      return [...new Set(names)];
    },
    format: (value) => value.join(";"),
  };
}
