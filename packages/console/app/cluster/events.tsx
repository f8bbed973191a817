import type { ClusterEvent } from "@ottla/client";
import type { JSX } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import { callAdmin } from "../api.ts";
import { count, timeText } from "../format.ts";
import { usePolled } from "../use-polled.ts";
import { type EventGroup, groupEvents, titleOf } from "./event-groups.ts";

/** About as many as the cluster keeps. */
const EVENTS_KEPT = 1000;
const GROUPS_AT_FIRST = 8;
const WARNINGS = new Set(["demoted", "fenced", "forgotten", "unclean"]);

/** The cluster's history, newest first. */
export function Events(): JSX.Element | null {
  const known = useRef<readonly ClusterEvent[]>([]);
  const load = async (): Promise<readonly ClusterEvent[]> => {
    const before = known.current;
    const added = await callAdmin("describeEvents", { after: before.at(-1)?.number ?? 0 });
    if (added.length > 0) known.current = [...before, ...added].slice(-EVENTS_KEPT);
    return known.current;
  };
  const { value: events, error } = usePolled(load, 3000, "events");
  const groups = useMemo(() => groupEvents(events ?? []).toReversed(), [events]);
  const [showsAll, setShowsAll] = useState(false);
  if (groups.length === 0 && error === null) return null;
  return (
    <>
      <h2>Events</h2>
      {error === null ? null : <p class="quiet">The newest events may be missing: {error}</p>}
      <ul class="event-groups" hidden={groups.length === 0}>
        {(showsAll ? groups : groups.slice(0, GROUPS_AT_FIRST)).map((group) => (
          <Entry key={group.events[0]?.number} group={group} />
        ))}
      </ul>
      {showsAll || groups.length <= GROUPS_AT_FIRST ? null : (
        <button type="button" class="small" onClick={() => setShowsAll(true)}>
          Show {count(groups.length - GROUPS_AT_FIRST)} older
        </button>
      )}
    </>
  );
}

function Entry({ group }: { group: EventGroup }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const { cause, events } = group;
  const heading = (
    <>
      <time>{timeText((cause ?? events[0])?.timeMs ?? 0)}</time>
      <span class={WARNINGS.has(cause?.kind ?? "") ? "event-text warns" : "event-text"}>{titleOf(group)}</span>
    </>
  );
  if (events.length === 1) return <li class="event-row">{heading}</li>;
  const others = events.filter((event) => event !== cause);
  return (
    <li>
      <details onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary class="event-row">
          {heading}
          <span class="event-count">{cause === null ? "details" : `${count(others.length)} more`}</span>
        </summary>
        {isOpen ? (
          <ol tabIndex={0} aria-label="Events of this cause">
            {others.map(({ number, timeMs, text }) => (
              <li key={number} class="event-row">
                <time>{timeText(timeMs)}</time>
                <span class="event-text">{text}</span>
              </li>
            ))}
          </ol>
        ) : null}
      </details>
    </li>
  );
}
