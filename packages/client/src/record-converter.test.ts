import { nodeRuntime } from "@ottla/runtime";
import { expect, test } from "vitest";
import { type Codec, string, topic } from "./index.ts";
import { RecordConverter } from "./internal.ts";

test("a timeout names the topic and the last error of its codec", async () => {
  const deadline = new AbortController();
  let attempts = 0;
  const register = (): Promise<Uint8Array> => {
    if (++attempts === 2) deadline.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError"));
    return Promise.reject(Object.assign(new Error("no broker is running"), { retriable: true }));
  };
  const codec: Codec<string> = {
    ...string(),
    forTopic: () => ({ encode: () => register, headers: [], prepareDecode: () => null, decode: String }),
  };
  const converter = new RecordConverter(nodeRuntime(), { url: "http://registry.invalid" });
  await expect(converter.encode(topic("orders", codec), { value: "tea" }, deadline.signal)).rejects.toMatchObject({
    name: "TimeoutError",
    message: expect.stringMatching(/"orders".*no broker is running/),
  });
});
