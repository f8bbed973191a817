const assert = require("node:assert/strict");
const { join } = require("node:path");
const { test } = require("node:test");

const { TOOLS, EXPECTED_PACKAGE } = process.env;
const ts4 = require(join(TOOLS, "typescript-4"));
const ts5 = require(join(TOOLS, "typescript-5"));
const original = join(TOOLS, "kafkajs/types/index.d.ts");

const KNOWN_DIFFERENCES = [
  // Helpers of kafkajs's declarations.
  /^(Without|XOR) is missing$/,
  // Our `Cluster` has only the methods for assigners.
  /^(Cluster lacks properties|(PartitionAssigner|ConsumerConfig) does not accept kafkajs's)$/,
  // Ours also declare fields that kafkajs only sets.
  /^KafkaJS\w+ does not accept kafkajs's$/,
];

function compile(ts, files, settings) {
  const json = { strict: true, target: "es2020", lib: ["es2020"], types: [], esModuleInterop: true, ...settings };
  const nodeTypes = join(TOOLS, ts === ts4 ? "node-types-for-4" : "@types/node", "index.d.ts");
  const { options } = ts.convertCompilerOptionsFromJson(json, __dirname);
  const host = ts.createCompilerHost(options);
  host.resolveTypeReferenceDirectives = (names) => names.map(() => ({ resolvedFileName: nodeTypes, primary: true }));
  const program = ts.createProgram([nodeTypes, ...files.map((file) => join(__dirname, file))], options, host);
  // As without skipLibCheck, but no time is spent on the declarations of Node.js and NestJS.
  const checked = program.getSourceFiles().filter(({ fileName }) => !/node_modules\/(?!kafkajs\/|@ottla\/)/.test(fileName));
  const found = checked.flatMap((file) => [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)]);
  return { program, errors: ts.formatDiagnostics([...program.getOptionsDiagnostics(), ...found], host) };
}

for (const [ts, module, moduleResolution] of [
  [ts4, "commonjs", "node"],
  [ts5, "commonjs", "node"],
  [ts5, "esnext", "bundler"],
])
  test(`typical programs compile with TypeScript ${ts.version} and moduleResolution ${moduleResolution}`, () => {
    assert.equal(compile(ts, ["programs.ts"], { module, moduleResolution }).errors, "");
  });

test("they and the NestJS application compile with moduleResolution node16", () => {
  const settings = { module: "node16", lib: ["es2022"], experimentalDecorators: true };
  assert.equal(compile(ts5, ["programs.ts", "default-import.mts", "../nest/shop.mts"], settings).errors, "");
});

if (EXPECTED_PACKAGE !== "kafkajs")
  test("each type of kafkajs exists, has its properties, and is assignable in both directions", () => {
    const { program } = compile(ts5, ["both.ts"], { module: "commonjs", paths: { original: [original] } });
    const checker = program.getTypeChecker();
    const [ours, theirs] = program.getSourceFile(join(__dirname, "both.ts")).statements.map(({ moduleSpecifier }) => {
      const symbols = checker.getExportsOfModule(checker.getSymbolAtLocation(moduleSpecifier));
      return new Map(symbols.map((symbol) => [symbol.name, checker.getDeclaredTypeOfSymbol(symbol)]));
    });
    const differences = [...theirs].flatMap(([name, their]) => {
      const our = ours.get(name);
      if (our === undefined) return [`${name} is missing`];
      const lacking = their.getProperties().filter((property) => !our.getProperties().some(({ name }) => name === property.name));
      if (lacking.length > 0) return [`${name} lacks properties`];
      const isGeneric = (their.typeParameters ?? their.aliasTypeArguments) !== undefined;
      if (isGeneric) return [];
      if (!checker.isTypeAssignableTo(our, their)) return [`${name} cannot stand for kafkajs's`];
      return checker.isTypeAssignableTo(their, our) ? [] : [`${name} does not accept kafkajs's`];
    });
    assert.deepEqual(
      differences.filter((line) => !KNOWN_DIFFERENCES.some((known) => known.test(line))),
      [],
    );
  });
