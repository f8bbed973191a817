const EMPTY: Buffer = Buffer.alloc(0);

/** Reads ahead until the beginning is long enough to tell what the input is.
 * @param tooShort whether more bytes are needed */
export async function peek(input: AsyncIterable<Buffer>, tooShort: (beginning: Buffer) => boolean): Promise<PeekedInput> {
  const iterator = input[Symbol.asyncIterator]();
  let beginning = EMPTY;
  do {
    const { done, value } = await iterator.next();
    if (done === true) break;
    beginning = beginning.length === 0 ? value : Buffer.concat([beginning, value]);
  } while (tooShort(beginning));
  return new PeekedInput(beginning, iterator);
}

/** Yields the whole input, the beginning included. Unlike a generator, it adds no promise to those of the input. */
class PeekedInput implements AsyncIterableIterator<Buffer> {
  /** The bytes that have been read ahead, and not yielded yet. */
  beginning: Buffer;
  readonly #rest: AsyncIterator<Buffer>;

  constructor(beginning: Buffer, rest: AsyncIterator<Buffer>) {
    this.beginning = beginning;
    this.#rest = rest;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Buffer>> {
    const value = this.beginning;
    this.beginning = EMPTY;
    return value.length === 0 ? this.#rest.next() : Promise.resolve({ done: false, value });
  }

  return(): Promise<IteratorResult<Buffer>> {
    return this.#rest.return?.() ?? Promise.resolve({ done: true, value: undefined });
  }
}
