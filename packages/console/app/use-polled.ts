import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "./api.ts";
import { freshForMs, type Freshness, stopwatch } from "./freshness.ts";

/** Timers stand still while a computer sleeps, so the age of a value is checked this often instead of setting one for its expiry. */
const CHECK_EVERY_MS = 1000;

export interface Polled<T> {
  /** The latest value that could be loaded; undefined until there is one. */
  readonly value: T | undefined;
  /** Why the latest attempt failed; null if it did not. */
  readonly error: string | null;
  /** What the latest attempt threw, which is a `RequestError` if a request failed; null if nothing. */
  readonly failure: unknown;
  readonly freshness: Freshness;
  reload(): void;
}

interface State<T> {
  readonly subject: string;
  readonly loaded?: { readonly value: T; readonly freshForMs: number; ageMs(): number };
  readonly failure: unknown;
}

function isFresh({ loaded, failure }: State<unknown>): boolean {
  return loaded !== undefined && failure === null && loaded.ageMs() <= loaded.freshForMs;
}

/** Loads a value, and loads it again every `everyMs` while the page is visible.
 * @param everyMs as a function, it chooses the pause by the latest value, so that large responses are requested less often
 * @param subject a key that identifies the loaded data; when it changes, the previous value is dropped */
export function usePolled<T>(load: () => Promise<T>, everyMs: number | ((latest: T | undefined) => number), subject: string): Polled<T> {
  const [stored, setState] = useState<State<T>>({ subject, failure: null });
  const state = stored.subject === subject ? stored : { subject, failure: null };
  const rendered = { load, everyMs, state, isFresh: isFresh(state) };
  const latest = useRef(rendered);
  latest.current = rendered;
  const latestValue = useRef<T | undefined>(undefined);
  const pauseMs = (): number => {
    const pause = latest.current.everyMs;
    return typeof pause === "number" ? pause : pause(latestValue.current);
  };
  // Responses can arrive out of order, so only the response to the latest attempt is used.
  const pending = useRef<object | null>(null);
  const refresh = useCallback(async (): Promise<void> => {
    const ageMs = stopwatch();
    pending.current = ageMs;
    try {
      const value = await latest.current.load();
      if (pending.current !== ageMs) return;
      latestValue.current = value;
      setState({ subject, loaded: { value, ageMs, freshForMs: freshForMs(ageMs(), pauseMs()) }, failure: null });
    } catch (failure) {
      if (pending.current !== ageMs) return;
      setState((before) => ({ ...(before.subject === subject ? before : { subject }), failure }));
    }
    pending.current = null;
  }, [subject]);
  useEffect(() => {
    let timer: number | undefined;
    let isEnded = false;
    const poll = async (): Promise<void> => {
      if (!document.hidden) await refresh();
      if (!isEnded) timer = window.setTimeout(() => void poll(), pauseMs());
    };
    const checkAge = (): void => {
      if (!latest.current.isFresh || isFresh(latest.current.state)) return;
      setState((before) => ({ ...before }));
      if (pending.current === null && !document.hidden) void refresh();
    };
    const visibilityChanged = (): void => {
      if (!document.hidden) void refresh();
      checkAge();
    };
    const checking = window.setInterval(checkAge, CHECK_EVERY_MS);
    document.addEventListener("visibilitychange", visibilityChanged);
    void poll();
    return () => {
      isEnded = true;
      pending.current = null;
      window.clearTimeout(timer);
      window.clearInterval(checking);
      document.removeEventListener("visibilitychange", visibilityChanged);
    };
  }, [refresh, typeof everyMs === "number" ? everyMs : null]);
  const { loaded, failure }: State<T> = state;
  return {
    value: loaded?.value,
    error: failure === null ? null : messageOf(failure),
    failure,
    freshness: { isFresh: rendered.isFresh, ageMs: () => loaded?.ageMs() ?? null },
    reload: () => void refresh(),
  };
}
