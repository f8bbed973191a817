import type { Writable } from "node:stream";
import type { Ottla } from "@ottla/client";

export function importRecords(format: "lines" | "json" | "csv", text: string): { value: string }[];
export function exportRecords(
  ottla: Ottla,
  topic: string,
  format: "lines" | "json" | "csv" | "where" | "contains" | "events",
  output: Writable,
): Promise<void>;
