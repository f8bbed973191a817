// Every page shows its verdicts through these components, so that none stays green on old data.
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { durationText } from "./format.ts";
import type { Freshness } from "./freshness.ts";

interface VerdictProps {
  /** Of the data that was judged. */
  readonly freshness: Freshness;
  readonly tone: "good" | "bad" | "unknown";
  readonly title: string;
  readonly class?: string;
  readonly children?: ComponentChildren;
}

/** A verdict in a coloured box. Unless its data is fresh, the box is neutral and says "Unknown" and the age of the data instead. */
export function Verdict({ freshness, tone, title, class: layout = "", children }: VerdictProps): JSX.Element {
  const { isFresh } = freshness;
  return (
    <div class={`verdict ${isFresh ? tone : "unknown"} ${layout}`}>
      <b role="status">{isFresh ? title : "Unknown"}</b> {isFresh ? children : <Age freshness={freshness} />}
    </div>
  );
}

interface FactsProps {
  readonly freshness: Freshness;
  /** Whether a {@link Verdict} above tells the age already. */
  readonly isBelowVerdict?: boolean;
  readonly children?: ComponentChildren;
}

/** Tables, badges and numbers. Once their data is no longer fresh, they lose their colours and get a line with its age. */
export function Dated({ freshness, isBelowVerdict = false, children }: FactsProps): JSX.Element {
  const isStale = !freshness.isFresh && freshness.ageMs() !== null;
  return (
    <>
      {isStale && !isBelowVerdict ? (
        <p class="verdict unknown">
          <b role="status">Out of date</b> <Age freshness={freshness} />
        </p>
      ) : null}
      <div class={isStale ? "stale" : undefined}>{children}</div>
    </>
  );
}

function Age({ freshness }: { freshness: Freshness }): JSX.Element | null {
  const [, setTicks] = useState(0);
  useEffect(() => {
    const timer = window.setInterval(() => setTicks((ticks) => ticks + 1), 1000);
    return () => window.clearInterval(timer);
  }, []);
  const ageMs = freshness.ageMs();
  return ageMs === null ? null : <span>The newest data is {durationText(Math.max(1000, ageMs))} old.</span>;
}
