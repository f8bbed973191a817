import { expect, test, vi } from "vitest";
import { warnOfIgnoredFields } from "./records.ts";

test("a delay that would be ignored gets a warning, and deliverAt gets none", () => {
  using warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  warnOfIgnoredFields({ value: "job", deliverAt: new Date() });
  expect(warned).not.toHaveBeenCalled();
  const job = { value: "job", delay: 5000 };
  warnOfIgnoredFields(job);
  expect(warned).toHaveBeenCalledExactlyOnceWith(expect.stringContaining("deliverAt"), expect.anything());
});
