import type { Query } from "./input.ts";
import type { SubjectAccess } from "./permissions.ts";
import type { JobRunner } from "./schema-jobs.ts";
import type { StoreAccess } from "./store.ts";

/** One request, with what it takes to answer it. */
export interface Call {
  readonly query: Query;
  readonly body: unknown;
  readonly access: SubjectAccess;
  readonly store: StoreAccess;
  readonly thread: JobRunner;
  readonly isLenient: boolean;
  readonly signal: AbortSignal;
}
