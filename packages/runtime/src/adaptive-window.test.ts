import { expect, test } from "vitest";
import { AdaptiveWindow, type Transfer } from "./adaptive-window.ts";
import { type LinkProfile, linkProfiles } from "./link-profiles.ts";

const MAX_BYTES = 16 << 20;
const profiles = Object.entries(linkProfiles);

/** A sender with a backlog, on a link that transmits one message after the other. */
class Sender {
  readonly window = new AdaptiveWindow({ maxBytes: MAX_BYTES });
  readonly #inFlight: { transfer: Transfer; doneMs: number }[] = [];
  #nowMs = 0;
  #linkFreeMs = 0;

  /** Returns the share of the bandwidth that was used, and the longest time that a message waited for the link. */
  run({ roundTripMs, bytesPerSecond }: LinkProfile, durationMs: number, messagesInFlight = 4) {
    const untilMs = this.#nowMs + durationMs;
    let [deliveredBytes, longestWaitMs] = [0, 0];
    while (this.#nowMs < untilMs) {
      while (this.window.roomBytes > 0 && this.#inFlight.length < messagesInFlight) {
        const bytes = Math.ceil(this.window.limitBytes / messagesInFlight);
        longestWaitMs = Math.max(longestWaitMs, this.#linkFreeMs - this.#nowMs);
        this.#linkFreeMs = Math.max(this.#linkFreeMs, this.#nowMs) + (1000 * bytes) / bytesPerSecond;
        this.#inFlight.push({ transfer: this.window.begin(bytes, this.#nowMs), doneMs: this.#linkFreeMs + roundTripMs });
      }
      const { transfer, doneMs } = this.#inFlight.shift()!;
      this.#nowMs = Math.max(this.#nowMs, doneMs);
      this.window.complete(transfer, this.#nowMs);
      deliveredBytes += transfer.bytes;
    }
    return { share: (1000 * deliveredBytes) / bytesPerSecond / (durationMs + this.#nowMs - untilMs), longestWaitMs };
  }
}

test.each(profiles)("the window fills the %s link, and data waits there for less than a second", (_name, link) => {
  const { share, longestWaitMs } = new Sender().run(link, 60_000);
  expect(share).toBeGreaterThan(0.9);
  expect(longestWaitMs).toBeLessThan(1000);
});

test.each(profiles)("a sender with one message in flight uses most of the %s link", (_name, link) => {
  expect(new Sender().run(link, 60_000, 1).share).toBeGreaterThan(0.7);
});

test("on a fast link the window reaches its maximum within a few round trips", () => {
  const sender = new Sender();
  sender.run({ roundTripMs: 1, bytesPerSecond: 1e9 }, 30);
  expect(sender.window.limitBytes).toBe(MAX_BYTES);
});

test("the window shrinks when the bandwidth drops", () => {
  const sender = new Sender();
  sender.run(linkProfiles.region, 10_000);
  const slower = { ...linkProfiles.region, bytesPerSecond: 500_000 };
  sender.run(slower, 20_000);
  expect(sender.run(slower, 20_000).longestWaitMs).toBeLessThan(1000);
});

test("a peer that begins to take seconds for each message is not mistaken for a full link", () => {
  const sender = new Sender();
  sender.run(linkProfiles.vpn, 10_000);
  const slowPeer = { ...linkProfiles.vpn, roundTripMs: 3000 };
  sender.run(slowPeer, 90_000);
  expect(sender.run(slowPeer, 60_000).share).toBeGreaterThan(0.8);
});

test("small messages of an idle sender do not shrink the window", () => {
  const sender = new Sender();
  sender.run(linkProfiles.region, 10_000, 1);
  const { window } = sender;
  const { limitBytes } = window;
  window.complete(window.begin(100, 20_000), 20_080);
  expect(window.limitBytes).toBe(limitBytes);
});

test("the estimated transfer time assumes a slow link until a rate is measured, and shrinks on a fast link", () => {
  const sender = new Sender();
  expect(sender.window.transferMs(1_000_000)).toBeGreaterThan(30_000);
  sender.run(linkProfiles.region, 10_000);
  expect(sender.window.transferMs(1_000_000)).toBeLessThan(500);
});

test("the window grows for a peer that completes messages in rounds, although most of them wait for two rounds", () => {
  const window = new AdaptiveWindow({ maxBytes: MAX_BYTES, completesInRounds: true });
  window.complete(window.begin(100, 0), 600);
  let syncing: Transfer[] = [];
  for (let nowMs = 600; nowMs < 30_000; nowMs += 600) {
    const waiting: Transfer[] = [];
    while (window.roomBytes > 0) waiting.push(window.begin(window.limitBytes / 4, nowMs));
    for (const transfer of syncing) window.complete(transfer, nowMs + 600);
    syncing = waiting;
  }
  expect(window.limitBytes).toBe(MAX_BYTES);
});
