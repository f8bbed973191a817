// oxlint-disable-next-line no-restricted-imports -- it only follows calls, and does the same in every run
import { AsyncLocalStorage } from "node:async_hooks";
import type { Task } from "./task.ts";

/** Tells which task's callback is calling, so that its manual commit includes its own records, and a timer's commit includes none. */
export class CallingTask {
  readonly #attempts = new AsyncLocalStorage<{ task: Task | undefined }>();

  /** Undefined outside a callback, and in one whose attempt has timed out. */
  get current(): Task | undefined {
    return this.#attempts.getStore()?.task;
  }

  async run(task: Task, callback: () => void | Promise<void>): Promise<void> {
    const attempt: { task: Task | undefined } = { task };
    try {
      await this.#attempts.run(attempt, callback);
    } finally {
      attempt.task = undefined;
    }
  }
}
