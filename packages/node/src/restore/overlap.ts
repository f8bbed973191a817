import { resolve, sep } from "node:path";
// oxlint-disable-next-line no-restricted-imports -- it only converts text
import { fileURLToPath } from "node:url";
import { parseObjectStoreUrl } from "@ottla/host";

/** How the place that a URL or path names lies to that of another, however each is spelled. Null if they are apart. */
export function overlapOf(url: string, otherUrl: string): "same" | "inside" | "around" | null {
  const [own, other] = [placeOf(url), placeOf(otherUrl)];
  // An endpoint that a URL does not name may come from the environment, and be the same.
  if (own.endpoint !== undefined && other.endpoint !== undefined && own.endpoint !== other.endpoint) return null;
  if (own.path === other.path) return "same";
  if (own.path.startsWith(other.path)) return "inside";
  return other.path.startsWith(own.path) ? "around" : null;
}

/** The path ends with a separator. */
function placeOf(url: string): { readonly path: string; readonly endpoint?: string | undefined } {
  const location = parseObjectStoreUrl(url);
  if (location.kind === "s3") return { path: `s3://${location.bucket}/${location.prefix}`, endpoint: location.endpoint };
  if (location.kind === "memory") return { path: `memory://${location.name}/` };
  const path = resolve(location.kind === "file" ? fileURLToPath(location.url) : location.path);
  return { path: path.endsWith(sep) ? path : path + sep };
}
