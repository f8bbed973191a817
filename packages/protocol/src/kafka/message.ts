import { compileRead, type Read } from "./compile/read.ts";
import { compileWrite, type Write } from "./compile/write.ts";
import type { Type } from "./schema.ts";

/** The request or response of an API in all versions. The code for a version is compiled at its first use.
 * `R` is the type of the values that are read, `W` of those that are written. */
export class Message<R, W> {
  /** The schema. */
  readonly type: Type<unknown>;
  readonly #title: string;
  /** The first flexible version (KIP-482). */
  readonly #flexibleFrom: number;
  readonly #reads: (Read<R> | undefined)[] = [];
  readonly #writes: (Write<W> | undefined)[] = [];

  /** @param title the name for error messages, such as "Produce request" */
  constructor(type: Type<R, W>, title: string, flexibleFrom: number) {
    this.type = type;
    this.#title = title;
    this.#flexibleFrom = flexibleFrom;
  }

  title(version: number): string {
    return `${this.#title} v${version}`;
  }

  /** Returns the function that decodes this version. */
  read(version: number): Read<R> {
    return (this.#reads[version] ??= compileRead<R>(this.type, version, version >= this.#flexibleFrom));
  }

  /** Returns the function that encodes this version. */
  write(version: number): Write<W> {
    return (this.#writes[version] ??= compileWrite<W>(this.type, version, version >= this.#flexibleFrom));
  }
}
