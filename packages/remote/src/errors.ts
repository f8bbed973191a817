/** An object is not what was written, or this version cannot read it. A retry does not help. */
export class DamagedObjectError extends Error {
  override readonly name = "DamagedObjectError";
  readonly key: string;
  readonly reason: string;

  constructor(url: string, key: string, why: string, cause?: unknown) {
    super(`Cannot read the object ${key} in ${url}: ${why}`, { cause });
    this.key = key;
    this.reason = why;
  }
}
