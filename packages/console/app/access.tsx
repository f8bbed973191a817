import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type AdminResult, callAdmin, messageOf } from "./api.ts";
import { count } from "./format.ts";
import { CommandLine, Loading, ErrorMessage } from "./components.tsx";
import { useSight } from "./sight.ts";
import { Table } from "./table.tsx";
import { useTarget } from "./target.ts";
import { usePolled } from "./use-polled.ts";

/** The page for access control: ACLs, users and quotas. */
export function AccessView(): JSX.Element {
  const sight = useSight();
  return (
    <>
      <h1>Access control</h1>
      <Loading when={sight === undefined} />
      {sight?.cluster === true ? <AccessControl /> : null}
      {sight?.cluster === false ? (
        <p class="empty">You may not see the ACLs and the users. That needs the permission Describe on the cluster.</p>
      ) : null}
    </>
  );
}

function AccessControl(): JSX.Element {
  const { kind, isNode } = useTarget();
  const everyMs = isNode ? 5000 : 30_000;
  // Each part loads by itself, because each needs other permissions, and managed Kafka services offer only some.
  const rules = usePolled(() => callAdmin("describeAcls"), everyMs, "rules");
  const users = usePolled(() => callAdmin("listUsers"), everyMs, "users");
  const quotas = usePolled(() => callAdmin("listQuotas"), everyMs, "quotas");
  const errors = [...new Set([rules, users, quotas].flatMap(({ error }) => error ?? []))];
  return (
    <>
      <ErrorMessage text={errors.length === 0 ? null : errors.join(". ")} />
      <Loading when={rules.value === undefined && errors.length === 0} />
      {rules.value?.enabled === true && kind === "ottla" ? <AccessCheckForm /> : null}
      {rules.value?.enabled === false ? (
        <p class="empty">
          Everybody who reaches this cluster may do everything: no authorizer is set.{" "}
          {kind === "ottla" ? (
            <>
              <code>npx ottla start --secure</code> starts a cluster with a user, encryption and ACLs.
            </>
          ) : null}
        </p>
      ) : null}
      {rules.value === undefined ? null : <Rules rules={rules.value} />}
      {users.value === undefined ? null : (
        <>
          <h2>Users with a password</h2>
          {users.value.length === 0 ? <p class="quiet">None</p> : <p>{users.value.map(({ name }) => name).join(", ")}</p>}
        </>
      )}
      {quotas.value === undefined ? null : <Quotas quotas={quotas.value} />}
    </>
  );
}

function Rules({ rules: { acls, superUsers, enabled } }: { rules: AdminResult<"describeAcls"> }): JSX.Element {
  return (
    <>
      <h2>ACLs</h2>
      {superUsers.length === 0 ? null : <p>{superUsers.join(", ")} may do everything, whatever the ACLs say.</p>}
      {acls.length === 0 && !enabled ? <p class="quiet">None</p> : null}
      {acls.length === 0 && enabled ? <CommandLine text="npx ottla acl allow User:ann read topic:orders" /> : null}
      {acls.length === 0 ? null : (
        <Table label="ACLs" columns={[{ title: "Principal" }, { title: "Operation" }, { title: "Resource" }, { title: "Host" }]}>
          {acls.map((acl) => (
            <tr key={JSON.stringify(acl)}>
              <th scope="row">{acl.principal === "User:*" ? "everybody" : acl.principal}</th>
              <td>
                {acl.deny ? <span class="state fenced">not </span> : null}
                {acl.operation}
              </td>
              <td>
                {acl.resourceType} {acl.resource === "*" ? "(all)" : acl.resource}
                {acl.prefixed ? "…" : ""}
              </td>
              <td>{acl.host === "*" ? "anywhere" : acl.host}</td>
            </tr>
          ))}
        </Table>
      )}
    </>
  );
}

const operations = ["read", "write", "describe", "create", "delete", "alter"] as const;
const resources = { topic: "topic", group: "group", transactionalId: "transactional id" } as const;

/** A form that asks the node whether a user may perform an operation on a resource, and which rule decides that. */
function AccessCheckForm(): JSX.Element {
  // A string is the error message of a failed request.
  const [answer, setAnswer] = useState<AdminResult<"explainAccess"> | string | null>(null);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const field = (name: string): string => {
      const text = form.get(name);
      return typeof text === "string" ? text.trim() : "";
    };
    const operation = operations.find((each) => each === field("operation")) ?? "read";
    const resourceType = (["group", "transactionalId"] as const).find((each) => each === field("type")) ?? "topic";
    try {
      setAnswer(
        await callAdmin("explainAccess", {
          principal: `User:${field("user").replace(/^User:/, "")}`,
          operation,
          resourceType,
          resource: field("name"),
        }),
      );
    } catch (error) {
      setAnswer(messageOf(error));
    }
  };
  return (
    <form class="search" onSubmit={(event) => void submit(event)} onInput={() => setAnswer(null)}>
      <label>
        May the user
        <input name="user" required placeholder="ann" />
      </label>
      <label>
        do this
        <select name="operation">
          {operations.map((each) => (
            <option key={each}>{each}</option>
          ))}
        </select>
      </label>
      <label>
        with a
        <select name="type">
          {Object.entries(resources).map(([type, title]) => (
            <option key={type} value={type}>
              {title}
            </option>
          ))}
        </select>
      </label>
      <label class="wide">
        called
        <input name="name" required placeholder="orders" />
      </label>
      <button type="submit">Ask</button>
      {typeof answer === "string" ? <ErrorMessage text={answer} /> : null}
      {answer === null || typeof answer === "string" ? null : (
        <p class={answer.allowed ? "health good" : "health bad"} role="status">
          <b>{answer.allowed ? "Yes" : "No"}</b> {answer.reason}
        </p>
      )}
    </form>
  );
}

function Quotas({ quotas }: { quotas: AdminResult<"listQuotas"> }): JSX.Element {
  return (
    <>
      <h2>Quotas</h2>
      {quotas.length === 0 ? (
        <p class="quiet">No quotas are set</p>
      ) : (
        <ul>
          {quotas.map(({ limits, ...target }) => {
            const entityNames = Object.entries(target).map(
              ([kind, name]) => `${kind === "clientId" ? "client" : kind} ${name ?? "(all others)"}`,
            );
            const limitTexts = Object.entries(limits).map(([kind, limit]) => `${kind} ${count(limit)}`);
            return (
              <li key={entityNames.join()}>
                <b>{entityNames.join(", ")}</b>: {limitTexts.join(", ")}
              </li>
            );
          })}
        </ul>
      )}
    </>
  );
}
