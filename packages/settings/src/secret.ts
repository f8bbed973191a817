/** A text that must not appear in logs, errors, metrics or lists of settings. Printed in any way it is "[hidden]". */
export class Secret {
  readonly #text: string;

  constructor(text: string) {
    this.#text = text;
  }

  get isEmpty(): boolean {
    return this.#text === "";
  }

  /** The text itself. Call this only where the secret is checked or used. */
  reveal(): string {
    return this.#text;
  }

  toString(): string {
    return this.isEmpty ? "" : HIDDEN;
  }

  toJSON(): string {
    return this.toString();
  }
}

/** What is shown instead of a secret. */
export const HIDDEN = "[hidden]";
