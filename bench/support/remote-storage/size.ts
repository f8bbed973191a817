export interface Size {
  readonly rounds: number;
  readonly directory: string;
  /** Of one run. */
  readonly records: number;
}

export const RECORD_BYTES = 1024;

export function megabytes(records: number): number {
  return (records * RECORD_BYTES) / 1e6;
}
