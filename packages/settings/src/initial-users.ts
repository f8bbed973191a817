import { userNameProblem } from "@ottla/protocol";
import { Secret } from "./secret.ts";
import { InvalidValue, type Setting } from "./setting.ts";

export interface InitialUser {
  readonly user: string;
  readonly password: string;
}

/** A setting with users and their passwords: `admin=password`, with commas or line breaks between them. It is never shown. */
export function initialUsersSetting(doc: string): Setting<Secret> {
  const allowed = "name=password, separated by commas or line breaks";
  return {
    type: "password",
    default: new Secret(""),
    defaultText: "(none)",
    allowed,
    doc,
    parse(text) {
      const secret = new Secret(text.trim());
      const names = new Set<string>();
      for (const { user, password } of initialUsers(secret)) {
        const problem = userNameProblem(user);
        // The value is hidden in errors, and the text must not show a part of it either.
        if (problem !== null || password === "") throw new InvalidValue(`must be ${allowed}`);
        if (names.has(user)) throw new InvalidValue("names a user twice");
        names.add(user);
      }
      return secret;
    },
    format: String,
  };
}

/** Reads the users and passwords from the value of the setting. A password ends at the next comma or line break. */
export function initialUsers(value: Secret): InitialUser[] {
  if (value.isEmpty) return [];
  return value
    .reveal()
    .split(/,?\s*\n\s*|,/)
    .map((entry) => {
      const at = entry.indexOf("=");
      return { user: entry.slice(0, Math.max(0, at)).trim(), password: at === -1 ? "" : entry.slice(at + 1).trim() };
    });
}
