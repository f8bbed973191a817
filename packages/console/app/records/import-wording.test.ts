import { expect, test } from "vitest";
import { inDialogWords } from "./import-wording.ts";

test.each([
  ["such as ⟦encoding=windows-1252⟧", "such as “Windows, Western Europe” under “Encoding”"],
  ["add ⟦no-quotes⟧", "add “Quotes are ordinary characters”"],
  ["leave out the header with ⟦lines=2-⟧", "leave out the header with “2” under “Begin at line”"],
  ["give the names with ⟦columns⟧; ⟦header-row⟧ suppresses this hint", "give the names with “Names of the columns”"],
  ["name another with ⟦value-schema⟧", "name another with --value-schema of the command ottla produce"],
])("%s is put into the words of the dialog", (message, shown) => {
  expect(inDialogWords(message)).toBe(shown);
});
