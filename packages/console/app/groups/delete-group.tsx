import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { callAdmin } from "../api.ts";
import { Dialog, ErrorMessage, Loading } from "../components.tsx";
import { plural } from "../format.ts";
import { isPending, useLoaded } from "../records/use-loaded.ts";
import { linkTo } from "../route.ts";
import { npxCommand } from "../shell.ts";
import { useTarget } from "../target.ts";
import { partitionName } from "./group-words.ts";

/** Deletes a group, unless its offsets have changed since the dialog was opened: then somebody still uses it. */
export function DeleteGroupDialog({ group, close }: { group: string; close(): void }): JSX.Element {
  const isOttla = useTarget().kind === "ottla";
  const [refreshes, setRefreshes] = useState(0);
  const shown = useLoaded(() => loadPositions(group, isOttla), refreshes);
  const run = async (): Promise<void> => {
    if ((await loadPositions(group, isOttla)).offsets.join() !== shown.value?.offsets.join()) {
      setRefreshes(refreshes + 1);
      throw new Error(
        "Nothing was deleted, because the group's offsets have changed while this dialog was open. Confirm again if nobody needs them.",
      );
    }
    await callAdmin("deleteGroups", [group]);
    // The answer may come after the user has closed the dialog and gone to another page.
    if (location.hash.split("?")[0] === linkTo(["groups", group])) location.hash = linkTo(["groups"]);
  };
  return (
    <Dialog
      title={`Delete ${group} with its offsets`}
      action="Delete group"
      confirm={group}
      isBlocked={shown.value === undefined}
      command={npxCommand("group delete", [group])}
      run={run}
      close={close}
    >
      <Loading when={isPending(shown)} />
      <ErrorMessage text={shown.error} />
      {shown.value === undefined ? null : (
        <p>
          This deletes its offsets in {plural(shown.value.offsets.length, "partition")}. The members have to be stopped first.
          {shown.value.isShare ? "" : " Offsets that they keep in a database stay there, so those records are not read again."}
        </p>
      )}
    </Dialog>
  );
}

async function loadPositions(group: string, isOttla: boolean): Promise<{ isShare: boolean; offsets: string[] }> {
  const isShare = (await callAdmin("describeGroups", [group]))[0]?.type === "share";
  const positions =
    isShare && isOttla
      ? (await callAdmin("shareProgress", group)).map((each) => ({ ...each, offset: each.start }))
      : isShare
        ? []
        : await callAdmin("fetchGroupOffsets", group);
  return { isShare, offsets: positions.map((each) => `${partitionName(each)} ${each.offset}`).toSorted() };
}
