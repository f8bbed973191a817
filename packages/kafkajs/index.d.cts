// Stands for the bundle dist/index.cjs while tsconfig.shipped.json checks the files of commonjs/. It is not published.
export * from "./src/index.ts";
