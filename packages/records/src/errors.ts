import { type Advice, commandLineWording, worded } from "./advice.ts";
import type { JsonFault } from "./json-syntax.ts";

/** An invalid option or parameter. The message names the option, its value and the accepted values. */
export class UsageError extends Error {
  /** The message, for a caller that does not take its options from the command line. */
  readonly advice: string | Advice;

  constructor(message: string | Advice) {
    super(worded(message, commandLineWording));
    this.advice = message;
    this.name = "UsageError";
  }
}

/** The input data is malformed. All input before the malformed part has been processed. */
export class InputError extends Error {
  /** The message, for a caller that does not take its options from the command line. */
  readonly advice: string | Advice;

  constructor(message: string | Advice, options?: ErrorOptions) {
    super(worded(message, commandLineWording), options);
    this.advice = message;
    this.name = "InputError";
  }
}

/** The input is not valid JSON. */
export class JsonSyntaxError extends InputError {
  readonly kind: JsonFault["kind"];

  constructor(message: string, kind: JsonFault["kind"]) {
    super(message);
    this.kind = kind;
  }
}
