// The public API of @ottla/streams, the counterpart of Kafka Streams. A program (a topology) is built from `stream` and `table`, and
// started with `run`.

import { requireSameVersion } from "@ottla/client/internal";
import { version } from "@ottla/protocol";

requireSameVersion("@ottla/streams", version);

export type { ResultOptions } from "./program/aggregation.ts";
export type { CalendarUnit } from "./program/calendar.ts";
export { describeProgram, drawProgram } from "./program/describe.ts";
export type { Duration } from "./program/duration.ts";
export { GlobalTable, globalTable } from "./program/global-table.ts";
export { Grouped, GroupedSessions, GroupedWindows } from "./dsl/grouped.ts";
export { GroupedTable } from "./dsl/grouped-table.ts";
export type { Program, ProgramPart } from "./program/plan.ts";
export type { StreamRecord, Windowed } from "./record.ts";
export type { DropReason } from "./program/step.ts";
export { type AsyncMapOptions, type JoinWithin, stream, Stream, type StreamOptions } from "./dsl/stream.ts";
export type { WindowResult } from "./program/table-internals.ts";
export { type ForeignJoinOptions, table, Table, type TopicTableOptions } from "./dsl/table.ts";
export {
  calendar,
  type CalendarWindows,
  hopping,
  type SessionWindows,
  sessions,
  sliding,
  type SlidingWindows,
  type TimeWindowOptions,
  type TimeWindows,
  tumbling,
  type WindowOptions,
} from "./program/windows.ts";
export { App, type AppStatus } from "./run/app.ts";
export type { OnError, RunOptions } from "./run-options.ts";
export { run } from "./run/run.ts";
export type { StalledPartition } from "./run/stall-watch.ts";
export { ElsewhereError, LostTopicError, ProcessError } from "./errors.ts";
export { TableView, type When, WindowView } from "./queries/store-view.ts";
export type { Moment, OwnStepOptions } from "./steps/process-step.ts";
export type { WaitingResult } from "./time/waiting-results.ts";
export { TestProgram, testProgram, type TestRecord } from "./testing/test-program.ts";
