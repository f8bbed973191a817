// `ottla mirror`: copies a cluster into Ottla with the same offsets, and back (ADR 0027).

export { needsOperator } from "./assess.ts";
export { copyBack } from "./back/back.ts";
export { MirrorError } from "./errors.ts";
export { failOver, failOverStopped } from "./fail-over.ts";
export { finish, QUIET_MIN_MS } from "./finish.ts";
export { Mirror, type MirrorOptions } from "./mirror.ts";
export { mirrorMetrics } from "./metrics.ts";
export { matchesAny, type Route, topicFilter } from "./route.ts";
export { Side } from "./side.ts";
export { type Status, status } from "./status.ts";
export { rememberFinished } from "./topics/finished.ts";
export { verify } from "./verify.ts";
