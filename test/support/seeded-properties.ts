import fc from "fast-check";

// fast-check draws the same cases in every run, so that a failure comes from the change and not from chance.
fc.configureGlobal({ seed: 1 });
