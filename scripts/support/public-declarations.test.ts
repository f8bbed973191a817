import { expect, test } from "vitest";
import { importedDeclarations, withoutInternals } from "./public-declarations.ts";

test("internal members go with their imports, and their neighbors stay", () => {
  const published = withoutInternals(`import type { Cluster } from "./cluster.ts";
import { type Limits, type Options } from "./api.ts";
export declare class Admin {
    /** @internal */
    constructor(cluster: Cluster);
    /** Asks the Cluster. */
    list(options: Options): void;
    /** The limits.
     * @internal */
    limits(): Promise<{
        limits: Limits;
    }>;
    close(): void;
}
`);
  expect(published).toBe(`import { type Options } from "./api.ts";
export declare class Admin {
    constructor(internal: never);
    /** Asks the Cluster. */
    list(options: Options): void;
    close(): void;
}
`);
  expect(importedDeclarations(published)).toEqual(["./api.d.ts"]);
});
