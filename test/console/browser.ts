import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";

/** The headless shell comes first, because it needs little more than half the processor time. */
const names = [
  "chromium-headless-shell",
  "chromium",
  "chromium-browser",
  "google-chrome",
  "google-chrome-stable",
  "chrome.exe",
  "msedge.exe",
];

/** The browser of this machine; null without one. CHROME_PATH names one that is elsewhere. */
export const browserPath: string | null =
  process.env["CHROME_PATH"] ??
  (process.env["PATH"] ?? "")
    .split(delimiter)
    .flatMap((folder) => names.map((name) => join(folder, name)))
    .find((path) => existsSync(path)) ??
  null;
