import type { ClusterHealth, ControllerOutage } from "@ottla/client";
import { describeHold, describeOverdue, describeUnreplicated } from "@ottla/protocol";
import type { JSX } from "preact";
import { CommandLine } from "../components.tsx";
import { count, durationText, plural, timeText } from "../format.ts";
import type { Freshness } from "../freshness.ts";
import type { Sight } from "../sight.ts";
import { useTarget } from "../target.ts";
import { Verdict } from "../verdict.tsx";
import { BackupWarning } from "./backup.tsx";

const TRANSACTIONS_NAMED = 5;
const HOLDS_NAMED = 10;
const SCHEDULES_NAMED = 10;
const TOPICS_NAMED = 10;
const tones = { healthy: "good", "needs-attention": "bad", unhealthy: "bad", unknown: "unknown" } as const;
const approximately = new Intl.NumberFormat("en", { notation: "compact", compactDisplay: "long", maximumSignificantDigits: 3 });

interface HealthProps {
  readonly health: ClusterHealth;
  readonly freshness: Freshness;
  readonly sight: Sight;
  /** An estimate, if there is one. */
  readonly records: number | undefined;
}

/** Shows the verdict of `ottla cluster status`, and judges nothing itself. */
export function Health({ health, freshness, sight, records }: HealthProps): JSX.Element {
  const { headline, troubles, longTransactions, endingCertificates, nearLimits = [], backup, missingRights, underWay } = health;
  const warnings = [...(backup?.warnings ?? []), ...nearLimits.map(({ message }) => message)];
  const { shareGroupHolds: holds = [], unreplicatedTopics = [] } = health;
  const overdue = (health.schedules ?? []).filter(({ state }) => state === "overdue");
  const notes = [...health.unchecked.map(capitalized), ...(underWay.length > 0 ? [`Under way: ${underWay.join(", ")}`] : [])];
  return (
    <Verdict class="health" freshness={freshness} tone={tones[health.verdict]} title={headline}>
      <span>
        {plural(health.topics, "topic")}, {plural(health.partitions, "partition")}
        {sight.topic.extent === "all" ? "" : " that you may see"}
        {records === undefined ? "" : `, about ${approximately.format(records)} offsets`}
      </span>
      <ul>
        {troubles.map((text) => (
          <li key={text}>{capitalized(text)}</li>
        ))}
        {longTransactions.slice(0, TRANSACTIONS_NAMED).map(({ transactionalId, state, startedMs, changedMs }) => (
          <li key={transactionalId}>
            Consumers with read_committed wait for transaction <a href="#/transactions">{transactionalId}</a>,{" "}
            {startedMs === null ? state : "open"} for {durationText(Date.now() - (startedMs ?? changedMs))}
          </li>
        ))}
        {longTransactions.length > TRANSACTIONS_NAMED ? (
          <li>They also wait for {count(longTransactions.length - TRANSACTIONS_NAMED)} more</li>
        ) : null}
        {backup?.behind ? <BackupWarning backup={backup} /> : null}
        {warnings.map((warning) => (
          <li key={warning}>{warning}</li>
        ))}
        {holds.slice(0, HOLDS_NAMED).map((hold) => {
          const { text, command } = describeHold(hold);
          return (
            <li key={text}>
              {text}
              {command === null ? null : <CommandLine text={`npx ${command}`} />}
            </li>
          );
        })}
        {holds.length > HOLDS_NAMED ? <li>More topics are kept beyond their retention</li> : null}
        {unreplicatedTopics.slice(0, TOPICS_NAMED).map((topic) => {
          const { text, command } = describeUnreplicated(topic);
          return (
            <li key={text}>
              {text}
              <CommandLine text={`npx ${command}`} />
            </li>
          );
        })}
        {unreplicatedTopics.length > TOPICS_NAMED ? (
          <li>{count(unreplicatedTopics.length - TOPICS_NAMED)} more topics have one replica</li>
        ) : null}
        {overdue.slice(0, SCHEDULES_NAMED).map((schedule) => {
          const { text, command } = describeOverdue(schedule, durationText);
          return (
            <li key={schedule.name}>
              {text}
              <CommandLine text={`npx ${command}`} />
            </li>
          );
        })}
        {overdue.length > SCHEDULES_NAMED ? <li>{count(overdue.length)} schedules are overdue in all</li> : null}
        {endingCertificates.map(({ nodeId, endsMs }) => (
          <li key={nodeId}>
            The certificate of node {nodeId} {endsMs < Date.now() ? "expired" : "expires"} at {timeText(endsMs)}
          </li>
        ))}
        {notes.map((text) => (
          <li key={text}>{text}</li>
        ))}
      </ul>
      {missingRights.length === 0 ? null : sight.isVisitor ? <p>Log in to see more.</p> : <MissingRights sentences={missingRights} />}
      {health.controllerOutage === undefined ? <DownNodesFix health={health} /> : <OutageAdvice outage={health.controllerOutage} />}
    </Verdict>
  );
}

/** Folded, because having few permissions is no fault of the cluster. */
function MissingRights({ sentences }: { sentences: readonly string[] }): JSX.Element {
  return (
    <details class="missing-rights">
      <summary>Permissions that would show more</summary>
      <ul>
        {sentences.map((text) => (
          <li key={text}>{text}</li>
        ))}
      </ul>
    </details>
  );
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

function OutageAdvice({ outage }: { outage: ControllerOutage }): JSX.Element {
  return (
    <>
      <p>
        {outage.explanation} The console's view of the cluster is out of date: the leaders and in-sync replicas on its other pages are only
        the last known ones.
      </p>
      {outage.nextSteps.map((step) => (
        <p key={step}>{step}</p>
      ))}
    </>
  );
}

function DownNodesFix({ health: { fenced, silent, silentVoters } }: { health: ClusterHealth }): JSX.Element | null {
  const { kind } = useTarget();
  const down = [...new Set([...fenced, ...silent, ...silentVoters])].toSorted((a, b) => a - b);
  if (down.length === 0) return null;
  return (
    <p>
      To fix: start {down.length === 1 ? "node" : "nodes"} {down.join(", ")} again; it catches up by itself. If it is running, check its log
      and its network.
      {kind === "ottla" ? " If its disk or its machine is lost, follow “Replace a dead node” in the manual." : ""}
    </p>
  );
}
