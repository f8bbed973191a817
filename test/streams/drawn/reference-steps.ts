// The steps that depend on time, as plain loops over all records of one key. No engine code is used.
import { alarmFunctions, type AlarmStep, type JoinStep, paired, type Total, type WindowStep } from "./case.ts";

export interface Item {
  readonly key: string;
  readonly value: number;
  readonly timestamp: number;
  readonly partition: number;
  /** The latest time in the record's source partition, up to and including the record. */
  readonly sourceMs: number;
}

/** A record at a step that depends on time. Windows that have closed by `arrivalMs` do not get it. */
export interface Arrival extends Item {
  readonly arrivalMs: number;
}

export interface Window {
  readonly start: number;
  readonly end: number;
  readonly members: readonly Arrival[];
}

/** The stream time from which a window with this end is closed. */
export function closingOf({ shape, sizeMs, graceMs }: WindowStep, end: number): number {
  return end + graceMs + (shape === "session" ? sizeMs + 1 : shape === "sliding" ? 1 : 0);
}

/** The earliest timestamp of a result that a step can still emit because time advances, when its time is `nowMs`. */
export function earliestHeldMs(step: WindowStep | JoinStep | AlarmStep, nowMs: number): number {
  if (step.kind === "alarms") return Infinity;
  if (step.kind === "join") return nowMs - joinRetentionMs(step);
  const { shape, sizeMs, everyMs, graceMs } = step;
  if (shape === "session") return nowMs - sizeMs - graceMs;
  if (shape === "sliding") return nowMs - graceMs;
  return Math.ceil((nowMs - graceMs - sizeMs + 1) / everyMs) * everyMs + sizeMs - 1;
}

/** @param nowMs the step's stream time in the end */
export function windowsOf(step: WindowStep, records: readonly Arrival[], nowMs: number): { windows: Window[]; late: Arrival[] } {
  if (step.shape === "session") return sessionsOf(step, records, nowMs);
  const { sizeMs, everyMs } = step;
  const isSliding = step.shape === "sliding";
  const isOpenFor = ({ arrivalMs }: Arrival, start: number): boolean => arrivalMs < closingOf(step, start + sizeMs);
  const lastStartOf = ({ timestamp }: Arrival): number => (isSliding ? timestamp : timestamp - (timestamp % everyMs));
  const counted = records.filter((record) => isOpenFor(record, lastStartOf(record)));
  const starts = counted.flatMap((record) => {
    const overlapping = Array.from({ length: Math.ceil(sizeMs / everyMs) }, (_, at) => lastStartOf(record) - at * everyMs);
    return (isSliding ? [record.timestamp - sizeMs, record.timestamp + 1] : overlapping).filter((start) => isOpenFor(record, start));
  });
  const windows = [...new Set(starts)].map((start) => {
    const contains = ({ timestamp }: Arrival): boolean => timestamp >= start && timestamp < start + sizeMs + (isSliding ? 1 : 0);
    return { start, end: start + sizeMs, members: counted.filter((record) => contains(record) && isOpenFor(record, start)) };
  });
  return { windows: windows.filter(({ members }) => members.length > 0), late: records.filter((record) => !counted.includes(record)) };
}

function sessionsOf(step: WindowStep, records: readonly Arrival[], nowMs: number): { windows: Window[]; late: Arrival[] } {
  let windows: Window[] = [];
  const late: Arrival[] = [];
  for (const record of records) {
    const { timestamp, arrivalMs } = record;
    const near = windows.filter(
      ({ start, end }) => arrivalMs < closingOf(step, end) && start - step.sizeMs <= timestamp && timestamp <= end + step.sizeMs,
    );
    const isUndecided = timestamp + step.graceMs < arrivalMs && arrivalMs > nowMs && !near.some(({ start }) => start <= timestamp);
    if (isUndecided) continue;
    const members = [record, ...near.flatMap((session) => session.members)];
    const times = members.map((member) => member.timestamp);
    const merged = { start: Math.min(...times), end: Math.max(...times), members };
    if (arrivalMs >= closingOf(step, merged.end)) late.push(record);
    else windows = [...windows.filter((session) => !near.includes(session)), merged];
  }
  return { windows, late };
}

export function joined(step: JoinStep, lefts: readonly Arrival[], rights: readonly Arrival[], nowMs: number): Item[] {
  const { method, withinMs, graceMs } = step;
  const isInTime = ({ timestamp, arrivalMs }: Arrival): boolean => timestamp + withinMs + graceMs >= arrivalMs;
  const matchesOf = (record: Arrival, others: readonly Arrival[]): Arrival[] =>
    others.filter((other) => isInTime(other) && Math.abs(other.timestamp - record.timestamp) <= withinMs);
  // An outer join holds results, so the steps after it go by its time.
  const passedOn = (record: Arrival): number => (method === "join" ? record.sourceMs : record.arrivalMs);
  const pairs = lefts.filter(isInTime).flatMap((left) =>
    matchesOf(left, rights).map((right) => ({
      ...left,
      value: paired(left.value, right.value),
      timestamp: Math.max(left.timestamp, right.timestamp),
      sourceMs: Math.max(passedOn(left), passedOn(right)),
    })),
  );
  // Records expire together with all others of the same half `withinMs`.
  const hasExpired = ({ timestamp }: Arrival): boolean => timestamp - (timestamp % (withinMs / 2)) < nowMs - joinRetentionMs(step);
  const unmatched = (own: readonly Arrival[], others: readonly Arrival[], valueOf: (value: number) => number): Item[] =>
    own
      .filter((record) => isInTime(record) && hasExpired(record) && matchesOf(record, others).length === 0)
      .map((record) => ({ ...record, value: valueOf(record.value), sourceMs: record.timestamp }));
  return [
    ...pairs,
    ...(method === "join" ? [] : unmatched(lefts, rights, (value) => paired(value, null))),
    ...(method === "outerJoin" ? unmatched(rights, lefts, (value) => paired(null, value)) : []),
  ];
}

function joinRetentionMs({ withinMs, graceMs }: JoinStep): number {
  return 2.5 * withinMs + graceMs;
}

/** Runs the records and alarms of a key in the order of time, up to `nowMs`. */
export function withAlarms(step: AlarmStep, total: Total, records: readonly Arrival[], nowMs: number): Item[] {
  const functions = alarmFunctions(step, total);
  const emitted: Item[] = [];
  const alarms = new Set<number>();
  let state: number[] | null = null;
  let timeMs = 0;
  const call = (timestamp: number, value: number | null): void => {
    const moment = {
      timestamp,
      now: timeMs,
      state,
      emit: (result: number) => void emitted.push({ ...(records[0] as Item), value: result, timestamp, sourceMs: timeMs }),
      wakeAt: (at: number) => void alarms.add(at),
    };
    if (value === null) functions.wake(moment);
    else functions.each(value, moment);
    ({ state } = moment);
  };
  const advanceTo = (untilMs: number): void => {
    for (let next = Math.min(...alarms); next <= untilMs; next = Math.min(...alarms)) {
      alarms.delete(next);
      timeMs = Math.max(timeMs, next);
      call(next, null);
    }
    timeMs = untilMs;
  };
  for (const { value, timestamp, arrivalMs } of records.filter((record) => record.arrivalMs <= nowMs)) {
    advanceTo(arrivalMs);
    call(timestamp, value);
  }
  advanceTo(nowMs);
  return emitted;
}
