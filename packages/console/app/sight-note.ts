import type { ListedType, Sight } from "./sight.ts";

const LAGS = "Lags and verdicts leave out any topic that you may not see.";

/** The sentences that tell what the page at `path` may be leaving out. Empty if the user sees everything on it. */
export function sightNote([section = "", name, view]: readonly string[], sight: Sight): string {
  const ifLimited = (type: ListedType, sentence: string): string[] => (sight[type].extent === "all" ? [] : [sentence]);
  const only = (type: ListedType, listed: string): string[] => ifLimited(type, `This page shows only the ${listed} that you may see.`);
  const isList = name === undefined;
  switch (section) {
    case "":
    case "brokers":
      return ifLimited("topic", "This page counts only the partitions of topics that you may see.").join(" ");
    case "topics":
      return (isList ? only("topic", "topics") : view === "groups" ? only("group", "groups") : []).join(" ");
    case "groups":
      return [...(isList ? only("group", "groups") : []), ...ifLimited("topic", LAGS)].join(" ");
    case "programs": {
      // A program is recognized by its group and by one of its topics.
      const [listed = ""] = isList ? [...only("group", "programs"), ...only("topic", "programs")] : [];
      return [listed, ...ifLimited("topic", LAGS)].join(" ").trim();
    }
    case "schemas":
      return (isList ? only("topic", "schemas of topics") : []).join(" ");
    case "transactions":
      return only("transactionalId", "transactions").join(" ");
    default:
      return "";
  }
}
