import { useEffect, useState } from "preact/hooks";
import { linkTo, useRoute } from "./route.ts";

/** The text of a list's filter. It is kept in the URL as `find`, so that going back to the list restores it. */
export function useFilter(): [text: string, change: (text: string) => void] {
  const route = useRoute();
  const [text, setText] = useState(route.query.get("find") ?? "");
  useEffect(() => setText(route.query.get("find") ?? ""), [route]);
  const change = (find: string): void => {
    setText(find);
    history.replaceState(null, "", linkTo(route.path, { find }));
  };
  return [text, change];
}

/** Whether a name passes a list's filter. Case does not count, nor do the spaces that are often pasted with a name. */
export function passesFilter(name: string, filter: string): boolean {
  return name.toLowerCase().includes(filter.trim().toLowerCase());
}
