import { type Codec, type CodecContext, OptionError, type SchemaCodec, type TopicCodec } from "@ottla/client";
import { asBuffer } from "@ottla/runtime";
import { ValueError } from "../formats/errors.ts";
import { choosingReaders, type ReadableMessage } from "./protobuf-readers.ts";
import { protobufParts } from "./protobuf.ts";
import { registryCodec } from "./registry-codec.ts";

/** The values of {@link protobufUnion}: those of each codec, with its key in `$type`. */
export type ProtobufUnionValue<Codecs> = {
  [Key in keyof Codecs & string]: Codecs[Key] extends { decode(bytes: Uint8Array): infer T } ? { $type: Key } & T : never;
}[keyof Codecs & string];

interface Tagged {
  readonly $type: string;
}

/**
 * Protobuf for a topic with several messages, of one file or of several. Each is registered and sent as its own codec would do it.
 *
 * ```ts
 * const ledger = topic("ledger", protobufUnion({
 *   deposit: protobuf<Deposit>(text, { message: "Deposit" }),
 *   withdrawal: protobuf<Withdrawal>(text, { message: "Withdrawal" }),
 * }));
 * await producer.send(ledger, { value: { $type: "deposit", account: "ann", cents: 500 } });
 * ```
 * @param codecs results of `protobuf()`, each under the `$type` that its values get
 * @throws OptionError
 */
export function protobufUnion<Codecs extends Readonly<Record<string, Codec<unknown, never>>>>(
  codecs: Codecs,
): SchemaCodec<ProtobufUnionValue<Codecs>>;
export function protobufUnion(codecs: Readonly<Record<string, Codec<unknown>>>): SchemaCodec<Tagged> {
  const members = Object.entries(codecs).map(([$type, codec]) => {
    const parts = protobufParts.get(codec);
    if (parts === undefined) throw invalid(`"${$type}" is not a result of protobuf()`);
    // A codec has one list of headers, which sends of different messages that wait together would overwrite for each other.
    if (parts.options.idLocation === "header")
      throw invalid(`"${$type}" has idLocation: "header"; remove it. Ids in headers are still read`);
    const { message } = parts;
    const tagged: ReadableMessage<Tagged> = { ...message, read: (bytes, start) => ({ $type, ...(message.read(bytes, start) as object) }) };
    return { ...parts, $type, codec, message: tagged };
  });
  const [first] = members;
  if (first === undefined) throw invalid("there is none");
  const twice = members.find(({ message }, at) => members.findIndex((other) => other.message.name === message.name) !== at);
  if (twice !== undefined) throw invalid(`two of them are for ${twice.message.name}; give each its own option message`);

  const byType = new Map(members.map((member) => [member.$type, member]));
  const memberOf = ($type: string | undefined): typeof first => {
    const member = $type === undefined ? undefined : byType.get($type);
    if (member !== undefined) return member;
    throw new ValueError(`$type is ${JSON.stringify($type)}; it must be one of ${[...byType.keys()].map((key) => `"${key}"`).join(", ")}`);
  };
  const reader = registryCodec<unknown, unknown>(
    { ...first.format, ...choosingReaders(members.map(({ message }) => message)) },
    first.options,
  );
  return {
    name: "protobuf-union",
    "~accepts": undefined,
    // Stream programs store this form, which must be readable without a registry. It names the message, so that a `$type` can be renamed.
    encode({ $type, ...fields }) {
      const { message, codec } = memberOf($type);
      return Buffer.concat([Buffer.from(`${message.name} `), codec.encode(fields)]);
    },
    decode(bytes) {
      const nameEnd = asBuffer(bytes).indexOf(" ");
      const name = asBuffer(bytes).toString("latin1", 0, nameEnd);
      const member = members.find(({ message }) => message.name === name);
      if (member === undefined)
        throw new ValueError(`The value is the message "${name.slice(0, 200)}", which protobufUnion() was not given`);
      return member.message.read(bytes, nameEnd + 1);
    },
    ...(reader.registration && {
      registration: {
        ...reader.registration,
        schemas: (topic, part) => members.flatMap(({ codec }) => codec.registration?.schemas(topic, part) ?? []),
      },
    }),
    forTopic(context) {
      const reading = bound(reader, context);
      const writing = new Map(members.map((member) => [member, bound(member.codec, context)]));
      return {
        headers: [],
        encode: ({ $type, ...fields }) => (writing.get(memberOf($type)) as TopicCodec<unknown>).encode(fields),
        prepareDecode: (bytes, headers) => reading.prepareDecode(bytes, headers),
        decode: (bytes, headers) => reading.decode(bytes, headers) as Tagged,
      };
    },
  };
}

function bound(codec: Codec<unknown>, context: CodecContext): TopicCodec<unknown> {
  return codec.forTopic?.(context) as TopicCodec<unknown>;
}

function invalid(why: string): OptionError {
  return new OptionError("codecs", `Cannot use these codecs in protobufUnion(): ${why}`);
}
