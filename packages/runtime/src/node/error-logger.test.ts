import { expect, test, vi } from "vitest";
import { errorLogger } from "./error-logger.ts";

test("a name in a message can neither control the terminal nor begin a line", () => {
  using emitWarning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  errorLogger.error({}, "group \u001b[2J\u009b\u202e\r\nforged ö");
  expect(emitWarning).toHaveBeenCalledWith("group \\u001b[2J\\u009b\\u202e\\u000d\n  forged ö", "OttlaWarning");
});
