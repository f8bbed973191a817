import { type JSX, options, render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { AccessView } from "./access.tsx";
import { callAdmin } from "./api.ts";
import { BrokerView } from "./cluster/broker.tsx";
import { ChangesView } from "./cluster/changes.tsx";
import { ClusterView } from "./cluster/cluster.tsx";
import { OtherNodes } from "./cluster/other-nodes.tsx";
import type { LoginChoice } from "./entrance.ts";
import { GroupView } from "./groups/group.tsx";
import { GroupsView } from "./groups/groups.tsx";
import { Header } from "./header.tsx";
import { LoginGate } from "./login-gate.tsx";
import { ConnectionContext, ErrorMessage } from "./components.tsx";
import { preference, setPreference } from "./preferences.ts";
import { ProgramView } from "./programs/program.tsx";
import { ProgramsView } from "./programs/programs.tsx";
import { useRoute } from "./route.ts";
import { SightContext, useLoadedSight } from "./sight.ts";
import { sightNote } from "./sight-note.ts";
import { addressesOf, DEFAULT_CONNECTION } from "./snippets.ts";
import { DEFAULT_TARGET, TargetContext } from "./target.ts";
import { useTimeZone } from "./time-zone.ts";
import { SchemasView } from "./schemas/schemas.tsx";
import { SubjectView } from "./schemas/subject.tsx";
import { TopicView } from "./topics/topic.tsx";
import { TopicsView } from "./topics/topics.tsx";
import { TransactionsView } from "./transactions.tsx";
import { usePolled } from "./use-polled.ts";
import { visibleText } from "./visible-text.ts";
import { couldLogIn, fetchAuthState } from "./visitor.ts";

/** The root component of the web console: navigation, login, and the page for the current route. */
function Console(): JSX.Element {
  const { path } = useRoute();
  const [section = "", name, view = "records"] = path;
  // Every time on the page is written anew when the zone changes.
  useTimeZone();
  const { value: visitor, error, reload } = usePolled(fetchAuthState, 5000, "visitor");
  const sight = useLoadedSight(visitor);
  const note = sight === undefined ? "" : sightNote(path, sight);
  const [choice, setChoice] = useState<LoginChoice>(preference("login") === "skipped" ? "skipped" : null);
  const choose = (chosen: LoginChoice): void => {
    setPreference("login", chosen);
    setChoice(chosen);
  };
  const target = visitor?.target ?? DEFAULT_TARGET;
  // The style sheet hides buttons whose requests would be rejected.
  useEffect(() => void document.body.classList.toggle("read-only", visitor?.readOnly === true), [visitor?.readOnly]);
  const hasAccess = visitor?.mustLogIn === false;
  const [address, setAddress] = useState(DEFAULT_CONNECTION.address);
  useEffect(() => {
    if (!hasAccess) return;
    // If this fails, the commands that the pages show lack the address.
    void callAdmin("describeCluster").then(
      ({ nodes }) => setAddress(addressesOf(nodes).ottla),
      () => {},
    );
  }, [hasAccess]);
  return (
    <TargetContext.Provider value={target}>
      <ConnectionContext.Provider
        value={{
          address,
          login: visitor ?? DEFAULT_CONNECTION.login,
          registry: new URL("registry", location.href).href,
          flags: target.flags,
        }}
      >
        <Header
          section={section}
          name={name}
          visitor={visitor}
          logIn={hasAccess && couldLogIn(visitor) ? () => choose("wanted") : undefined}
        />
        <main>
          {hasAccess && target.isNode ? <OtherNodes isDown={error !== null} /> : null}
          {visitor === undefined ? (
            <ErrorMessage text={error} />
          ) : (
            <SightContext.Provider value={sight}>
              <LoginGate visitor={visitor} choice={choice} skip={() => choose("skipped")} identify={reload}>
                {note === "" ? null : (
                  <p class="quiet sight-note" role="note">
                    {note}
                  </p>
                )}
                {viewOf(section, name, view)}
              </LoginGate>
            </SightContext.Provider>
          )}
        </main>
      </ConnectionContext.Provider>
    </TargetContext.Provider>
  );
}

function viewOf(section: string, name: string | undefined, view: string): JSX.Element {
  if (section === "") return <ClusterView />;
  if (section === "brokers") return name === undefined ? <ClusterView /> : <BrokerView key={name} id={name} view={view} />;
  if (section === "topics") return name === undefined ? <TopicsView /> : <TopicView key={name} topic={name} view={view} />;
  if (section === "groups") return name === undefined ? <GroupsView /> : <GroupView key={name} group={name} />;
  if (section === "schemas") return name === undefined ? <SchemasView /> : <SubjectView key={name} subject={name} />;
  if (section === "programs") return name === undefined ? <ProgramsView /> : <ProgramView key={name} id={name} />;
  if (section === "transactions") return <TransactionsView />;
  if (section === "changes") return <ChangesView />;
  if (section === "access") return <AccessView />;
  return (
    <p>
      Page not found. Go to the <a href="#/">cluster overview</a>.
    </p>
  );
}

// Every text node passes here, so no view can forget it. Form fields and the clipboard get the exact text.
options.vnode = (node) => {
  const text: { props: unknown } = node;
  if (typeof text.props === "string") text.props = visibleText(text.props);
};

render(<Console />, document.body);
