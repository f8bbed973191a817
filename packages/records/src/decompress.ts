import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { InputError } from "./errors.ts";
import { peek } from "./peek.ts";

interface Compression {
  readonly name: string;
  /** The first bytes of a file; null matches any byte. */
  readonly magic: readonly (number | null)[];
  /** The command that writes the content to standard output. */
  readonly command: string;
}

const gzip: Compression = { name: "gzip", magic: [0x1f, 0x8b, 0x08], command: "gzip -dc" };
const compressions: readonly Compression[] = [
  gzip,
  { name: "zstd", magic: [0x28, 0xb5, 0x2f, 0xfd], command: "zstd -dc" },
  { name: "xz", magic: [0xfd, 0x37, 0x7a, 0x58, 0x5a, 0x00], command: "xz -dc" },
  { name: "bzip2", magic: [0x42, 0x5a, 0x68, null, 0x31, 0x41, 0x59, 0x26], command: "bzip2 -dc" },
  { name: "zip", magic: [0x50, 0x4b, 0x03, 0x04], command: "unzip -p" },
];

/** The first bytes of .xls, which earlier versions of Excel write. */
const XLS = [0xd0, 0xcf, 0x11, 0xe0, 0xa1, 0xb1, 0x1a, 0xe1];
/** The files of .xlsx and .ods are zip archives with these names near their beginning. */
const SPREADSHEET_PARTS = ["xl/", "opendocument.spreadsheet"];

function isSpreadsheet(beginning: Buffer): boolean {
  return (
    XLS.every((byte, at) => beginning[at] === byte) ||
    (beginning.toString("latin1", 0, 2) === "PK" && SPREADSHEET_PARTS.some((part) => beginning.includes(part)))
  );
}

function matches(bytes: Buffer, { magic }: Compression): boolean {
  return magic.every((byte, at) => at >= bytes.length || byte === null || byte === bytes[at]);
}

/** Decompresses gzip, and passes uncompressed input on as it is.
 * @param name the name of the input in error messages
 * @throws InputError for input in another compression, whose bytes would otherwise be sent as lines */
export async function decompress(input: AsyncIterable<Buffer>, name: string): Promise<AsyncIterable<Buffer>> {
  // Reads ahead as long as the bytes so far are an incomplete magic number.
  const all = await peek(input, (bytes) =>
    compressions.some((compression) => bytes.length < compression.magic.length && matches(bytes, compression)),
  );
  const { beginning } = all;
  if (isSpreadsheet(beginning))
    throw new InputError(
      `Cannot read ${name}: it is a spreadsheet workbook. Export the sheet as CSV (UTF-8), or convert the first sheet with: soffice --headless --convert-to csv FILE. Then: ottla produce TOPIC --format csv --file FILE.csv`,
    );
  const compression = compressions.find((one) => beginning.length >= one.magic.length && matches(beginning, one));
  if (compression === undefined) return all;
  if (compression !== gzip)
    throw new InputError(
      `Cannot read ${name}: it is compressed with ${compression.name}; decompress it first: ${compression.command} FILE | ottla produce …`,
    );
  // The reader of the stream gets its errors; the callback of `pipeline` need not handle them.
  return pipeline(Readable.from(all), createGunzip(), () => {});
}
