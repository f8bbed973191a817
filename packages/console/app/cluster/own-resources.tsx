import type { JSX } from "preact";
import { callAdmin } from "../api.ts";
import { ErrorMessage, Loading } from "../components.tsx";
import { count } from "../format.ts";
import { linkTo } from "../route.ts";
import { usePolled } from "../use-polled.ts";
import { Dated } from "../verdict.tsx";

const NAMES_SHOWN = 20;
const POLL_MS = 30_000;

/** The topics and groups of a user who may not see the whole cluster. */
export function OwnResources(): JSX.Element {
  return (
    <>
      <Names section="topics" load={() => callAdmin("listTopics")} />
      <Names section="groups" load={async () => (await callAdmin("listGroups")).map(({ group }) => group)} />
    </>
  );
}

function Names({ section, load }: { section: "topics" | "groups"; load(): Promise<readonly string[]> }): JSX.Element {
  const { value: names, error, freshness } = usePolled(async () => (await load()).toSorted(), POLL_MS, section);
  return (
    <section aria-label={`Your ${section}`}>
      <h2>Your {section}</h2>
      <ErrorMessage text={error} />
      <Loading when={names === undefined && error === null} />
      {names === undefined ? null : (
        <Dated freshness={freshness}>
          <p class="own-names">
            {names.length === 0 ? <span class="quiet">There are none that you may see.</span> : null}
            {names.slice(0, NAMES_SHOWN).map((name) => (
              <a key={name} href={linkTo([section, name])}>
                {name}
              </a>
            ))}
            {names.length > NAMES_SHOWN ? <a href={linkTo([section])}>and {count(names.length - NAMES_SHOWN)} more</a> : null}
          </p>
        </Dated>
      )}
    </section>
  );
}
