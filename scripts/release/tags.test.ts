import { expect, test } from "vitest";
import { distTag, imageTags } from "./tags.ts";

test.for([
  { version: "0.1.0", latest: null, tag: "latest" },
  { version: "0.2.1", latest: "0.2.0", tag: "latest" },
  { version: "0.10.0", latest: "0.9.3", tag: "latest" },
  // When an interrupted release is run again, its own version is `latest` already.
  { version: "0.2.0", latest: "0.2.0", tag: "latest" },
  { version: "0.2.0", latest: "0.2.0-rc.1", tag: "latest" },
  { version: "0.1.5", latest: "0.2.0", tag: "release-0.1" },
  { version: "0.2.0", latest: "0.2.1", tag: "release-0.2" },
  { version: "0.99.9", latest: "1.0.0", tag: "release-0.99" },
  { version: "0.1.0-rc.1", latest: null, tag: "next" },
  { version: "0.3.0-rc.1", latest: "0.2.0", tag: "next" },
  { version: "0.1.5-rc.1", latest: "0.2.0", tag: "next-0.1" },
])(
  "when $latest is latest, $version gets the dist-tag $tag, and the image gets latest only if the packages do",
  ({ version, latest, tag }) => {
    expect(distTag(version, latest)).toBe(tag);
    expect(imageTags(version, latest)).toEqual(tag === "latest" ? [version, "latest"] : [version]);
  },
);

test("--tag chooses another dist-tag, but cannot make a prerelease or a patch of an older line latest", () => {
  expect(distTag("0.3.0", "0.2.0", "beta")).toBe("beta");
  expect(distTag("0.3.0", "0.2.0", "latest")).toBe("latest");
  expect(() => distTag("0.3.0-rc.1", "0.2.0", "latest")).toThrow("0.3.0-rc.1 is a prerelease, so it must not become latest");
  expect(() => distTag("0.1.5", "0.2.0", "latest")).toThrow("0.1.5 is older than 0.2.0, so it must not become latest");
});
