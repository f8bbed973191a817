import * as fc from "fast-check";

// fast-check draws the same cases in every run, so that a failure comes from the change and not from chance. The search draws others.
fc.configureGlobal({ seed: 1 + Number(process.env["SWEEP_SEED"]) });
