import type { Draw } from "../draw.ts";

/** A parser whose time and memory must stay in proportion to its input. */
export interface CostTarget {
  readonly name: string;
  /** Inputs that once cost too much. They are the first cases of every run. */
  readonly kept?: readonly (() => string)[];
  /** The processor time that an input may take beyond the base allowance, where its length alone does not tell. */
  allowedMs?(input: Uint8Array): Promise<number>;
  /** @param size about how many bytes it should have */
  input(draw: Draw, size: number): Uint8Array | Promise<Uint8Array>;
  /** Throws if the input causes an error that is not documented. */
  run(input: Uint8Array): Promise<void>;
}
