import { ProtocolError, withoutCredentials } from "@ottla/protocol";

/** The numbers of the value types in Kafka's DescribeConfigs response. */
export const valueTypes = { boolean: 1, string: 2, int: 3, long: 5, double: 6, list: 7, password: 9 } as const;

export type Warn = (text: string) => void;

/**
 * The definition of a setting. Its TypeScript type, its validation, the DescribeConfigs response and docs/reference/settings.md are all
 * derived from it.
 */
export interface Setting<T> {
  readonly type: keyof typeof valueTypes;
  readonly default: T;
  /** A description of the default for docs/reference/settings.md, if it depends on other settings. */
  readonly defaultText?: string;
  /** The allowed values, as the end of a sentence: "must be …". */
  readonly allowed: string;
  readonly doc: string;
  /**
   * The same setting in larger units, such as log.retention.hours for log.retention.ms. If the setting itself is not set, the first of
   * these that is set applies, as in Kafka.
   */
  readonly coarser?: readonly CoarserSetting[];
  /** @throws InvalidValue */
  parse(text: string, warn: Warn): T;
  format(value: T): string;
}

export interface CoarserSetting {
  readonly name: string;
  /** The factor from its unit to that of the setting. */
  readonly factor: number;
}

export type ValuesOf<S> = { readonly [K in keyof S]: S[K] extends Setting<infer T> ? T : never };

/** Thrown when a text is not a valid value of a setting. The message completes a sentence that begins with "name=value". */
export class InvalidValue extends Error {
  override readonly name = "InvalidValue";
}

/** Checks a value that a command sets, before it is stored.
 * @param kind begins the error, such as "Topic setting"
 * @throws ProtocolError INVALID_CONFIG */
export function checkValue(kind: string, name: string, setting: Setting<unknown>, value: string): void {
  try {
    setting.parse(value, () => {});
  } catch (error) {
    if (!(error instanceof InvalidValue)) throw error;
    throw new ProtocolError("INVALID_CONFIG", `${kind} ${name}=${withoutCredentials(value)} ${error.message}`, { cause: error });
  }
}

/** `logSegmentBytes` → `log.segment.bytes` */
export function dottedName(key: string): string {
  return key.replace(/[A-Z]/g, (letter) => `.${letter.toLowerCase()}`);
}
