/** Reads the value of a command's option. Ends the process with a message if it is not a whole number from 1. */
export function wholeNumber(name: string, text: string, usage = ""): number {
  const number = Number(text);
  if (Number.isSafeInteger(number) && number >= 1) return number;
  console.error(`--${name} ${text}: a whole number from 1 is needed\n${usage}`.trimEnd());
  process.exit(2);
}
