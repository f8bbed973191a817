import { expect, test } from "vitest";
import { plainSettingValue } from "./units.ts";

test.each([
  ["retention.ms", "7d", "604800000"],
  ["retention.ms", "7 days", "604800000"],
  ["retention.ms", "1h 30 minutes", "5400000"],
  ["retention.ms", "PT5M", "300000"],
  ["retention.ms", "7", "7"],
  ["retention.ms", "-1", "-1"],
  ["retention.ms", "9223372036854775807", "9223372036854775807"],
  ["offsets.retention.minutes", "2d", "2880"],
  ["log.retention.hours", "1w", "168"],
  ["retention.bytes", "10GB", "10000000000"],
  ["retention.bytes", "1.5 GiB", "1610612736"],
  ["retention.bytes", "1T", "1099511627776"],
  ["leader.replication.throttled.rate", "10MB/s", "10000000"],
  ["producer_byte_rate", "1MiB", "1048576"],
  ["cleanup.policy", "7d", "7d"],
])("%s=%s is sent as %s", (name, typed, sent) => {
  expect(plainSettingValue(name, typed)).toBe(sent);
});

test.each([
  ["retention.ms", "6M"],
  ["retention.ms", "6 months"],
  ["retention.ms", "1,000s"],
  ["retention.ms", "10GB"],
  ["retention.ms", "10MB"],
  ["retention.ms", "-7d"],
  ["retention.ms", ""],
  ["retention.bytes", "7d"],
  ["retention.bytes", "1,000"],
  ["retention.bytes", "99999999TB"],
  ["log.retention.hours", "90min"],
])("%s=%s is not guessed", (name, typed) => {
  expect(plainSettingValue(name, typed)).toBeNull();
});
