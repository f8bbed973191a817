import { afterAll } from "vitest";
import { currentProcess } from "../../packages/test/src/explore/running-process.ts";

// Before Node 24, an enabled AsyncLocalStorage slows down every promise, so one use of `explore` would slow down all later files of its
// process. The next use enables it again.
afterAll(() => currentProcess.disable());
