import { useLayoutEffect, useState } from "preact/hooks";

/** What the URL's fragment says: `#/topics/orders/records?find=tea` has the path topics, orders, records, and the parameter find. */
export interface Route {
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

function readRoute(): Route {
  const [, path = "", query = ""] = /^#?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  return { path: path.split("/").filter(Boolean).map(decodeSegment), query: new URLSearchParams(query) };
}

/** A URL that was cut or typed by hand may have a stray percent sign. */
function decodeSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

export function useRoute(): Route {
  const [route, setRoute] = useState(readRoute);
  // An ordinary effect runs only after the next paint, and would miss a change until then.
  useLayoutEffect(() => {
    const changed = (): void => setRoute(readRoute());
    window.addEventListener("hashchange", changed);
    return () => window.removeEventListener("hashchange", changed);
  }, []);
  return route;
}

/** The link to a route. Empty parameters are left out. */
export function linkTo(path: readonly (string | number)[], query: Readonly<Record<string, string | number | undefined>> = {}): string {
  const given = Object.entries(query).flatMap(([name, value = ""]) => (value === "" ? [] : [[name, String(value)]]));
  return `#/${path.map(encodeURIComponent).join("/")}${given.length === 0 ? "" : `?${new URLSearchParams(given).toString()}`}`;
}
