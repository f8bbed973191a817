import type { JSX } from "preact";
import { callAdmin } from "../api.ts";
import { Changes } from "../cluster/changes.tsx";
import { plural } from "../format.ts";
import { RecordsView } from "../records/records.tsx";
import { linkTo } from "../route.ts";
import { subjectsOfTopic } from "../schemas/registry.ts";
import { useTarget } from "../target.ts";
import { usePolled } from "../use-polled.ts";
import { CLEANUP_SETTINGS, hasPolicy, isTiered, mirrorText, retentionText, tieringText } from "./cleanup.ts";
import { Partitions } from "./partitions.tsx";
import { Settings } from "./settings.tsx";
import { ShownTopicContext, useShownTopic } from "./shown-topic.ts";
import { TopicClientsView } from "./topic-clients.tsx";
import { TopicGroups } from "./topic-groups.tsx";

const SUMMARY_EVERY_MS = 120_000;

const views = [
  ["records", "Records"],
  ["partitions", "Partitions"],
  ["groups", "Groups"],
  ["clients", "Clients"],
  ["settings", "Settings"],
  ["changes", "Changes"],
] as const;

/** The page of one topic. */
export function TopicView({ topic, view }: { topic: string; view: string }): JSX.Element {
  const { hasRegistry } = useTarget();
  // Errors are left to the tabs: the summary only lacks what the user may not see.
  const summary = usePolled(() => loadSummary(topic), SUMMARY_EVERY_MS, topic);
  const subjects = usePolled(async () => (hasRegistry ? await subjectsOfTopic(topic) : []), SUMMARY_EVERY_MS, topic).value ?? [];
  const requireShownTopic = useShownTopic(topic, view);
  return (
    <ShownTopicContext.Provider value={requireShownTopic}>
      <div class="title topic-title">
        <div>
          <h1>{topic}</h1>
          <p class="quiet">
            {summary.value?.text}
            {subjects.map((subject) => (
              <span key={subject}>
                {" · "}
                <a href={linkTo(["schemas", subject])}>{subject === `${topic}-key` ? "key schema" : "value schema"}</a>
              </span>
            ))}
          </p>
        </div>
        <nav class="tabs" aria-label="Parts of the topic">
          {views.map(([path, title]) => (
            <a key={path} href={linkTo(["topics", topic, path])} aria-current={path === view ? "page" : undefined}>
              {title}
            </a>
          ))}
        </nav>
      </div>
      {view === "records" ? <RecordsView topic={topic} /> : null}
      {view === "partitions" ? <Partitions topic={topic} isTiered={summary.value?.isTiered === true} changed={summary.reload} /> : null}
      {view === "groups" ? <TopicGroups topic={topic} /> : null}
      {view === "clients" ? <TopicClientsView topic={topic} /> : null}
      {view === "settings" ? <Settings topic={topic} changed={summary.reload} /> : null}
      {view === "changes" ? <Changes topic={topic} /> : null}
    </ShownTopicContext.Provider>
  );
}

async function loadSummary(topic: string): Promise<{ text: string; isTiered: boolean }> {
  const [[described], [configured]] = await Promise.all([
    callAdmin("describeTopics", [topic]),
    callAdmin("describeConfigs", [{ topic }], { names: CLEANUP_SETTINGS }).catch(() => []),
  ]);
  const partitions = described?.partitions ?? [];
  const settings = configured?.configs ?? [];
  const text = [
    plural(partitions.length, "partition"),
    plural(partitions[0]?.replicas.length ?? 0, "replica"),
    hasPolicy(settings, "compact") ? "compacted" : "",
    mirrorText(settings),
    retentionText(settings),
    tieringText(settings),
  ]
    .filter((part) => part !== "")
    .join(" · ");
  return { text, isTiered: isTiered(settings) };
}
