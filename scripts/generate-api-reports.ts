// Writes api/*.api.md: the public types of the packages that applications import, so that a lost export or member shows in a diff.
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { CompilerState, Extractor, ExtractorConfig, ExtractorLogLevel } from "@microsoft/api-extractor";
import { publicPackages } from "./support/public-packages.ts";
import { publishTypes } from "./support/publish-types.ts";
import { writeGenerated } from "./support/write-generated.ts";

const REPORTED = [
  "@ottla/client",
  "@ottla/kafkajs",
  "@ottla/streams",
  "@ottla/schemas",
  "@ottla/sql",
  "@ottla/node",
  "@ottla/test",
  "@ottla/host",
  "@ottla/runtime",
];
const compilerOptions = { target: "es2022", module: "nodenext", lib: ["esnext"], types: ["node"], strict: true, skipLibCheck: true };

const root = join(import.meta.dirname, "..");
const packages = publicPackages();
const directories = packages.filter(({ manifest }) => REPORTED.includes(manifest.name)).map(({ directory }) => directory);
const internal = packages.map(({ manifest }) => manifest.name).filter((name) => !REPORTED.includes(name));

// API Extractor reads declarations, which must be those of the current sources.
execFileSync(process.execPath, [join(root, "node_modules/typescript/bin/tsc"), "-b", "tsconfig.packages.json"], {
  cwd: root,
  stdio: "inherit",
});
await publishTypes();

// Inside the repository, where the names of the packages resolve.
mkdirSync(join(root, "node_modules/.cache"), { recursive: true });
const scratch = mkdtempSync(join(root, "node_modules/.cache/api-"));
try {
  // One compiler for all packages reads the types of Node.js only once.
  const compilerState = CompilerState.create(configOf(join(root, "packages/client")), {
    additionalEntryPoints: directories.map(entryPoint),
  });
  const reports = directories.map((directory) => writeReport(basename(directory), configOf(directory), compilerState));
  writeReport("re-exports", configOf(packageOfReExports(reports), internal));
} finally {
  rmSync(scratch, { recursive: true, force: true });
}

function entryPoint(directory: string): string {
  return join(directory, "dist/index.d.ts");
}

/** @param bundledPackages whose types are written out instead of imported */
function configOf(directory: string, bundledPackages: string[] = []): ExtractorConfig {
  return ExtractorConfig.prepare({
    configObjectFullPath: undefined,
    packageJsonFullPath: join(directory, "package.json"),
    configObject: {
      projectFolder: root,
      mainEntryPointFilePath: entryPoint(directory),
      bundledPackages,
      compiler: { overrideTsconfig: { compilerOptions, files: [entryPoint(directory)] } },
      newlineKind: "lf",
      apiReport: {
        enabled: true,
        includeForgottenExports: true,
        reportFileName: "report",
        reportFolder: scratch,
        reportTempFolder: join(scratch, "temp"),
      },
    },
  });
}

function writeReport(name: string, config: ExtractorConfig, compilerState = CompilerState.create(config)): string {
  const { succeeded } = Extractor.invoke(config, {
    compilerState,
    localBuild: true,
    messageCallback: (message) => (message.handled = message.logLevel !== ExtractorLogLevel.Error),
  });
  if (!succeeded) throw new Error(`API Extractor failed on api/${name}.api.md`);
  // Without the notes on which declarations have a comment, only a change of the types changes a report.
  const notes = /^ *\/\/ (@public|\(undocumented\)|\(No @packageDocumentation).*\n/gm;
  const report = readFileSync(join(scratch, "report.api.md"), "utf8").replaceAll(notes, "");
  writeGenerated(`api/${name}.api.md`, report);
  return report;
}

/** A report only names what its package exports from an internal one. Writing that out in place would add thousands of lines of gRPC
 * messages, which internal constructors refer to. So these exports get a package, and with it a report, of their own.
 * @returns its directory */
function packageOfReExports(reports: readonly string[]): string {
  const lines = reports.flatMap((report) =>
    [...report.matchAll(/^import (?:type )?\{ (\w+) \} from '(.+)';$/gm)]
      .filter(([, name, from = ""]) => internal.includes(from) && report.includes(`\nexport { ${name} }\n`))
      .map(([, name, from]) => `export { ${name} } from "${from}";\n`),
  );
  mkdirSync(join(scratch, "dist"));
  writeFileSync(join(scratch, "package.json"), JSON.stringify({ name: "re-exports", type: "module" }));
  writeFileSync(entryPoint(scratch), [...new Set(lines)].join(""));
  return scratch;
}
