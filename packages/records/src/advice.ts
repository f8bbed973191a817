/** How the user gives options: as flags of a command, or as parameters of a URL. */
export interface Wording {
  option(name: string, value: string | undefined): string;
  /** What the user repeats with other options, such as "command". */
  readonly invocation: string;
}

export const commandLineWording: Wording = {
  option: (name, value) => (value === undefined ? `--${name}` : `--${name} ${value}`),
  invocation: "command",
};

/** A message that names options. Whoever shows it chooses how they are written. */
export type Advice = (wording: Wording) => string;

export function worded(text: string | Advice, wording: Wording): string {
  return typeof text === "string" ? text : text(wording);
}

/** The tag for a template that contains {@link option} or other advice. */
export function advice(texts: TemplateStringsArray, ...values: readonly (string | number | Advice)[]): Advice {
  return (wording) => String.raw({ raw: texts }, ...values.map((value) => (typeof value === "function" ? value(wording) : value)));
}

export function option(name: string, value?: string | number): Advice {
  return (wording) => wording.option(name, value?.toString());
}
