import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type AdminResult, callAdmin } from "./api.ts";
import { durationText } from "./format.ts";
import { CommandLine, Dialog, Loading, ErrorMessage } from "./components.tsx";
import { EmptyList } from "./empty-list.tsx";
import { Table } from "./table.tsx";
import { useTarget } from "./target.ts";
import { usePolled } from "./use-polled.ts";
import { npxCommand } from "./shell.ts";

type Transaction = AdminResult<"listTransactions">[number];

function openFor({ startedMs, changedMs }: Transaction): string {
  const sinceMs = startedMs ?? changedMs;
  return sinceMs < 0 ? "unknown" : durationText(Date.now() - sinceMs);
}

/** The page that lists open transactions and can abort them. They matter because `read_committed` consumers wait for them. */
export function TransactionsView(): JSX.Element {
  // Kafka does not say who has started a transaction, and each of its brokers has to be asked for the list.
  const isOttla = useTarget().kind === "ottla";
  const { value, error, reload } = usePolled(
    () => callAdmin("listTransactions", { unfinished: true }),
    isOttla ? 2000 : 10_000,
    "transactions",
  );
  const [toAbort, setToAbort] = useState<Transaction | null>(null);
  const columns = [
    { title: "Transactional id" },
    { title: "State" },
    { title: "Open for", isNumber: true },
    ...(isOttla ? [{ title: "Started by" }] : []),
  ];
  // The CSS class "changes" marks the buttons that a read-only console hides. The user must type the dialog's `confirm` text to abort.
  return (
    <>
      <h1>Open transactions</h1>
      <ErrorMessage text={error} />
      <Loading when={value === undefined && error === null} />
      {value?.length === 0 ? (
        <EmptyList of="transactionalId">
          <p>No transaction is open.</p>
        </EmptyList>
      ) : null}
      {value !== undefined && value.length > 0 ? (
        <Table label="Open transactions" columns={columns}>
          {value.map((transaction) => (
            <tr key={transaction.transactionalId}>
              <th scope="row">{transaction.transactionalId}</th>
              <td>
                {transaction.state}{" "}
                <button
                  type="button"
                  class="small changes"
                  disabled={transaction.state !== "ongoing"}
                  onClick={() => setToAbort(transaction)}
                >
                  Abort…
                </button>
              </td>
              <td class="number">{openFor(transaction)}</td>
              {isOttla ? (
                <td>
                  {transaction.clientId} at {transaction.clientHost}
                </td>
              ) : null}
            </tr>
          ))}
        </Table>
      ) : null}
      <CommandLine text="npx ottla transaction list --open" />
      {toAbort === null ? null : (
        <Dialog
          title={`Abort the transaction of ${toAbort.transactionalId}`}
          action="Abort transaction"
          confirm={toAbort.transactionalId}
          command={npxCommand("transaction abort", [toAbort.transactionalId])}
          run={async () => {
            await callAdmin("abortTransaction", toAbort.transactionalId);
            reload();
          }}
          close={() => setToAbort(null)}
        >
          <p>Consumers with read_committed will skip its records. Its producer gets an error on its next request.</p>
        </Dialog>
      )}
    </>
  );
}
