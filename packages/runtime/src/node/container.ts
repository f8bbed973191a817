import { existsSync } from "node:fs";

/** The files by which a process recognizes that it runs in a container of Docker or Podman. */
const MARKER_FILES = ["/.dockerenv", "/run/.containerenv"];

export function isInContainer(): boolean {
  return MARKER_FILES.some((path) => existsSync(path));
}
