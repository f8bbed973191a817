import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { LoginStatus } from "./log-in.tsx";
import { useTarget } from "./target.ts";
import { TimeZoneChoice } from "./time-zone-choice.tsx";
import type { AuthState } from "./visitor.ts";

const sections = [
  ["", "Cluster"],
  ["topics", "Topics"],
  ["groups", "Groups"],
  ["schemas", "Schemas"],
  // Stream-processing applications.
  ["programs", "Programs"],
  ["transactions", "Transactions"],
  ["access", "Access"],
] as const;

interface HeaderProps {
  /** The first two segments of the route. */
  readonly section: string;
  readonly name: string | undefined;
  /** Undefined until the server has responded. */
  readonly visitor: AuthState | undefined;
  /** Opens the login form. Undefined unless logging in is optional. */
  readonly logIn: (() => void) | undefined;
}

/** The navigation, and which cluster this is. It keeps the title of the tab up to date too. */
export function Header({ section, name, visitor, logIn }: HeaderProps): JSX.Element {
  const target = useTarget();
  const cluster = visitor === undefined ? "" : target.name || location.host;
  const current = section === "brokers" ? "" : section;
  const title = sections.find(([path]) => path === current)?.[1];
  const page = name === undefined ? (title ?? "Not found") : section === "brokers" ? `Broker ${name}` : name;
  useEffect(() => void (document.title = [page, cluster, "Ottla"].filter(Boolean).join(" · ")), [page, cluster]);
  const shown = sections.filter(([path]) => path !== "schemas" || (visitor !== undefined && target.hasRegistry));
  return (
    <header class="site">
      <a class="brand" href="#/" aria-label="Ottla">
        <img src="console.svg" alt="" width="24" height="24" />
      </a>
      <p class="target">
        <b title={cluster}>{cluster}</b>
        {target.kind === "kafka" ? <span class="quiet">Kafka</span> : null}
        {visitor?.readOnly === true ? <span class="mode">Read-only</span> : null}
        {visitor?.readOnly === false && !target.isNode ? <span class="mode writable">Writes allowed</span> : null}
      </p>
      <nav aria-label="Views">
        {shown.map(([path, label]) => (
          <a key={path} href={`#/${path}`} aria-current={path === current ? "page" : undefined}>
            {label}
          </a>
        ))}
      </nav>
      <TimeZoneChoice />
      {visitor === undefined ? null : <LoginStatus visitor={visitor} logIn={logIn} />}
    </header>
  );
}
