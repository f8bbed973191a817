import type { Draw } from "../draw.ts";
import { mutated } from "../mutate.ts";

/** One of the seeds, in which one or two short stretches are repeated until it has about `size` bytes. Repeating a stretch makes a list
 * long, a nesting deep or a word endless, without knowing the grammar. A `#` in a stretch becomes the number of its repetition, which makes
 * names distinct. */
export function pumped(seeds: readonly string[], draw: Draw, size: number): Buffer {
  const { below } = draw;
  const encoded = seeds.map((seed) => Uint8Array.from(Buffer.from(seed)));
  let text = Buffer.from(below(4) === 0 ? mutated(encoded, draw) : (encoded[below(seeds.length)] ?? []));
  const stretches = 1 + below(2);
  const starts = Array.from({ length: stretches }, () => below(text.length + 1)).sort((a, b) => b - a);
  for (const start of starts) {
    const stretch = text.subarray(start, start + 1 + below(below(2) === 0 ? 2 : 12));
    if (stretch.length === 0) continue;
    text = Buffer.concat([text.subarray(0, start), repeated(stretch, Math.floor(size / stretches)), text.subarray(start)]);
  }
  return text;
}

function repeated(stretch: Buffer, size: number): Buffer {
  if (!stretch.includes("#")) return Buffer.alloc(size - (size % stretch.length), stretch);
  const text = stretch.toString("latin1");
  const bytes = Buffer.alloc(size + 16 * stretch.length);
  let length = 0;
  for (let count = 0; length < size; count++) length += bytes.write(text.replaceAll("#", String(count)), length, "latin1");
  return bytes.subarray(0, length);
}

/** `count` texts with commas between them. */
export function listOf(count: number, text: (at: number) => string): string {
  return Array.from({ length: count }, (_, at) => text(at)).join();
}
