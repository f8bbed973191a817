import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { onAbort } from "./on-abort.ts";

test("a combined signal can be collected once nothing waits for it", { tags: "slow" }, async () => {
  const lasting = new AbortController();
  const request = (): WeakRef<AbortSignal> => {
    const signal = AbortSignal.any([lasting.signal]);
    onAbort(signal, () => {})();
    return new WeakRef(signal);
  };
  const used = request();
  await setImmediate();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc()");
  expect(used.deref()).toBeUndefined();
  lasting.abort();
});

test("a callback runs once, whichever others were unregistered before or after it was registered", () => {
  const controller = new AbortController();
  const calls: string[] = [];
  const unregister = onAbort(controller.signal, () => calls.push("earlier"));
  unregister();
  onAbort(controller.signal, () => calls.push("kept"));
  unregister();
  onAbort(controller.signal, () => calls.push("later"))();
  controller.abort();
  expect(calls).toEqual(["kept"]);
});
