import { createRequire } from "node:module";

interface Addons {
  readonly snappy: typeof import("snappy");
  readonly "lz4-napi": typeof import("lz4-napi");
}

const loaded = new Map<keyof Addons, unknown>();

/** Loads an optional native add-on. A bundler does not follow this call, and would fail on the add-on's binary if it did.
 * @returns null if the add-on is not installed, or does not load on this machine */
export function loadAddon<Name extends keyof Addons>(name: Name): Addons[Name] | null {
  // Node.js does not remember that a search has failed.
  if (!loaded.has(name)) {
    try {
      loaded.set(name, createRequire(import.meta.url)(name));
    } catch {
      loaded.set(name, null);
    }
  }
  return loaded.get(name) as Addons[Name] | null;
}
