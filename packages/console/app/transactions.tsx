import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type AdminResult, callAdmin } from "./api.ts";
import { durationText, timeText } from "./format.ts";
import { CommandLine, Dialog, Loading, ErrorMessage } from "./components.tsx";
import { EmptyList } from "./empty-list.tsx";
import { Table } from "./table.tsx";
import { useTarget } from "./target.ts";
import { usePolled } from "./use-polled.ts";
import { Dated } from "./verdict.tsx";
import { linkTo } from "./route.ts";
import { npxCommand } from "./shell.ts";

type Transaction = AdminResult<"describeTransactions">[number];

/** Only a description has the partitions. A transaction may have ended since it was listed. */
async function loadTransactions(): Promise<Transaction[]> {
  const ids = (await callAdmin("listTransactions", { unfinished: true })).map(({ transactionalId }) => transactionalId);
  const described = ids.length === 0 ? [] : await callAdmin("describeTransactions", ids);
  return described.filter(({ state }) => state === "ongoing" || state === "committing" || state === "aborting");
}

function openFor({ startedMs, changedMs }: Transaction): string {
  const sinceMs = startedMs ?? changedMs;
  return sinceMs < 0 ? "unknown" : durationText(Date.now() - sinceMs);
}

/** The page that lists open transactions and can abort them. They matter because `read_committed` consumers wait for them. */
export function TransactionsView(): JSX.Element {
  // Kafka does not say who has started a transaction, and each of its brokers has to be asked for the list.
  const isOttla = useTarget().kind === "ottla";
  const { value, error, freshness, reload } = usePolled(loadTransactions, isOttla ? 2000 : 10_000, "transactions");
  const [toAbort, setToAbort] = useState<Transaction | null>(null);
  const columns = [
    { title: "Transactional id" },
    { title: "State" },
    { title: "Open for", isNumber: true },
    { title: "Blocks readers of" },
    ...(isOttla ? [{ title: "Started by" }] : []),
  ];
  // The CSS class "changes" marks the buttons that a read-only console hides. The user must type the dialog's `confirm` text to abort.
  return (
    <>
      <h1>Open transactions</h1>
      <ErrorMessage text={error} />
      <Loading when={value === undefined && error === null} />
      <Dated freshness={freshness}>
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
                <td>
                  <Blocked transaction={transaction} />
                </td>
                {isOttla ? (
                  <td>
                    {transaction.clientId} at {transaction.clientHost}
                  </td>
                ) : null}
              </tr>
            ))}
          </Table>
        ) : null}
      </Dated>
      <CommandLine text="npx ottla transaction list --open" />
      {toAbort === null ? null : <AbortDialog transaction={toAbort} changed={reload} close={() => setToAbort(null)} />}
    </>
  );
}

/** The partitions that a transaction has written to, and the groups whose offsets it holds back. */
function Blocked({ transaction: { partitions, groups } }: { transaction: Transaction }): JSX.Element {
  const numbers = new Map<string, number[]>();
  for (const { topic, partition } of partitions) numbers.set(topic, [...(numbers.get(topic) ?? []), partition]);
  return (
    <>
      {Array.from(numbers, ([topic, all]) => (
        <div key={topic}>
          <a href={linkTo(["topics", topic, "groups"])}>{topic}</a>, {all.length === 1 ? "partition" : "partitions"}{" "}
          {all.toSorted((one, other) => one - other).join(", ")}
        </div>
      ))}
      {groups.map((group) => (
        <div key={`group ${group}`}>
          the offsets of <a href={linkTo(["groups", group])}>{group}</a>
        </div>
      ))}
    </>
  );
}

function AbortDialog({ transaction, changed, close }: { transaction: Transaction; changed(): void; close(): void }): JSX.Element {
  const { transactionalId, startedMs } = transaction;
  return (
    <Dialog
      title={`Abort the transaction of ${transactionalId}`}
      action="Abort transaction"
      confirm={transactionalId}
      command={npxCommand("transaction abort", [transactionalId], ["--started", String(startedMs)])}
      run={() => callAdmin("abortTransaction", transactionalId, { only: transaction }).finally(changed)}
      close={close}
    >
      <p>It began at {timeText(startedMs ?? 0)}, and blocks readers of:</p>
      <Blocked transaction={transaction} />
      <p>Consumers with read_committed will skip its records. Its producer gets an error on its next request.</p>
    </Dialog>
  );
}
