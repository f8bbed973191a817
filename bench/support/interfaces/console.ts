// The console in a real browser, beside a page that a server on our client renders. The CPU time includes the browser's.
import { readFile, writeFile } from "node:fs/promises";
import { text } from "node:stream/consumers";
import type { ConsumerRecord } from "@ottla/client";
import { browserPath } from "../../../test/console/browser.ts";
import type { Browsing } from "../../../test/console/browsing.test.kit.ts";
import { keysAndValues, lastOfEachPartition, listen } from "./http.ts";
import { asCsv, chunks, orders, parseOrder } from "./orders.ts";
import { exportRecords, importRecords } from "./plain-formats.mjs";
import type { Entry, Side, Trial } from "./trial.ts";

type Page = Awaited<ReturnType<Browsing["open"]>>;

const COUNTS = [100, 20_000] as const;
const PAGE_SIZE = 100;
/** How many rows the bare live page keeps. The console's Live view keeps the same number. */
const LIVE_ROWS = 500;

/** All trials share one browser, which ends with this process. */
let started: Promise<{ browsing: Browsing; cpuMs: () => Promise<number> }> | undefined;

async function startBrowser(): NonNullable<typeof started> {
  if (browserPath === null) throw new Error("There is no Chromium or Chrome: install one, or set CHROME_PATH");
  const browsing = await (await import("../../../test/console/browsing.test.kit.ts")).Browsing.start();
  const session = await browsing.context.browser()?.newBrowserCDPSession();
  // Processes that have ended stay in the map, so that the sum never falls.
  const seconds = new Map<number, number>();
  const cpuMs = async (): Promise<number> => {
    for (const { id, cpuTime } of (await session?.send("SystemInfo.getProcessInfo"))?.processInfo ?? []) seconds.set(id, cpuTime);
    return 1_000 * seconds.values().reduce((sum, each) => sum + each, 0);
  };
  return { browsing, cpuMs };
}

/** One tab of the browser. */
class Tab {
  readonly page: Page;
  readonly time: <T>(work: () => Promise<T>) => Promise<T>;

  private constructor(page: Page, time: Tab["time"]) {
    this.page = page;
    this.time = time;
  }

  static async open(trial: Trial, url = "about:blank"): Promise<Tab> {
    const { browsing, cpuMs } = await (started ??= startBrowser());
    const page = await browsing.open(url);
    trial.defer(() => page.close());
    return new Tab(page, (work) => trial.time(work, cpuMs));
  }

  /** Waits until the page shows a match, and returns all matches. Playwright's own waits poll too rarely for a measurement. */
  shows(pattern: RegExp): Promise<string[]> {
    return this.page.evaluate(`new Promise(function look(resolve) {
      const matches = document.body.innerText.match(${String(pattern)});
      if (matches !== null) resolve([...matches]);
      else new MutationObserver((_, observer) => (observer.disconnect(), look(resolve))).observe(document.body, { subtree: true, childList: true, characterData: true });
    })`);
  }

  async click(label: string): Promise<void> {
    await this.page.evaluate(
      `[...document.querySelectorAll("button, a")].find((each) => each.textContent === ${JSON.stringify(label)}).click()`,
    );
  }
}

function barePage(trial: Trial, render: () => Promise<string>): Promise<string> {
  return listen(
    trial,
    async ({ url }, response) => void response.setHeader("content-type", "text/html").end(url === "/" ? await render() : ""),
  );
}

export function table(rows: readonly (readonly unknown[])[]): string {
  return `<table>${rows.map((cells) => `<tr><td>${cells.join("<td>")}`).join("")}</table>`;
}

function recordTable(records: readonly ConsumerRecord[]): string {
  return table(records.map(({ timestamp, partition, offset, key, value }) => [timestamp, `${partition}/${offset}`, key, value]));
}

function entry(name: string, counts: Entry["counts"], ours: Side, plain: Side): Entry {
  return { name: `console: ${name}`, beside: "a bare page from a server on our client", counts, ours, plain };
}

export interface View {
  /** The console's address from `#/` on. */
  readonly route: string;
  readonly render: () => Promise<string>;
  /** A pattern that the page's text matches once the page is complete. Its first match is compared between the two sides. */
  readonly shown: RegExp;
}

/** The time includes loading the page. */
export function opening(name: string, counts: Entry["counts"], prepare: (trial: Trial, topic: string) => View | Promise<View>): Entry {
  const side =
    (address: (trial: Trial, view: View) => Promise<string>): Side =>
    async (trial) => {
      const view = await prepare(trial, await trial.timedInput());
      const [url, tab] = [await address(trial, view), await Tab.open(trial)];
      return (await tab.time(() => tab.page.goto(url).then(() => tab.shows(view.shown)))).slice(0, 1);
    };
  return entry(
    name,
    counts,
    side(async ({ url }, { route }) => `${url}/#/${route}`),
    side((trial, { render }) => barePage(trial, render)),
  );
}

async function saveAll(tab: Tab): Promise<string[]> {
  await tab.shows(/customer-\d/);
  const path = await tab.time(async () => (await Promise.all([tab.page.waitForEvent("download"), tab.click("Save all")]))[0].path());
  return keysAndValues(await readFile(path, "utf8"));
}

/** @param prepare opens a page with a field for a file and a button "Load file". */
function importing(prepare: (trial: Trial, topic: string) => Promise<Tab>): Side {
  return async (trial) => {
    const [topic, file] = [await trial.topic(), `${trial.path}.csv`];
    await writeFile(file, asCsv(orders(trial.count)));
    const tab = await prepare(trial, topic);
    await tab.page.locator("input[type=file]").setInputFiles(file);
    await tab.page.getByRole("button", { name: "Load file" }).click({ trial: true });
    await tab.time(() => tab.click("Load file").then(() => tab.shows(/Written to/)));
    return trial.stored(topic);
  };
}

/** Sends the records in bursts. After each, it waits until the page shows the record that ends the burst. */
function live(name: string, counts: Entry["counts"], burst: number): Entry {
  const watch =
    (address: (trial: Trial, topic: string) => Promise<string>): Side =>
    async (trial) => {
      const [topic, producer, bursts] = [await trial.topic(), trial.ottla.producer(), chunks(trial.records(), burst)];
      await producer.send(topic, { key: "opened", value: "{}" });
      const tab = await Tab.open(trial, await address(trial, topic));
      await tab.shows(/opened/);
      return tab.time(async () => {
        const seen: string[] = [];
        for (const [at, records] of bursts.entries()) {
          await producer.sendAll(topic, records.slice(1));
          // The console shows the newest records by their timestamps.
          await producer.send(topic, { key: `end-${at}`, value: records[0]?.value ?? "", timestamp: Date.now() + 1 });
          seen.push(...(await tab.shows(new RegExp(`end-${at}\\b`))));
        }
        return seen;
      });
    };
  const page = `<table id="rows"></table><script>new EventSource("events").onmessage = ({ data }) => {
    rows.insertRow(0).innerText = data;
    if (rows.rows.length > ${LIVE_ROWS}) rows.deleteRow(-1);
  }</script>`;
  return entry(
    name,
    counts,
    watch(async ({ url }, topic) => `${url}/#/topics/${topic}?live=true`),
    watch((trial, topic) =>
      listen(trial, async ({ url }, response) => {
        if (url !== "/events") return void response.setHeader("content-type", "text/html").end(page);
        response.setHeader("content-type", "text/event-stream");
        for await (const { key, value } of trial.ottla.consumer({ assign: [topic], offsetReset: "earliest" }))
          response.write(`data: ${String(key)} ${String(value)}\n\n`);
      }),
    ),
  );
}

export const consolePages: Entry[] = [
  opening("a topic's records", COUNTS, (trial, topic) => ({
    route: `topics/${topic}`,
    render: async () =>
      recordTable(
        (await lastOfEachPartition(trial, topic, PAGE_SIZE)).sort((one, other) => other.timestamp - one.timestamp).slice(0, PAGE_SIZE),
      ),
    shown: /customer-\d+/,
  })),
  opening("a search for the oldest record", COUNTS, ({ ottla }, topic) => ({
    route: `topics/${topic}?find=value.id%3D0`,
    async render() {
      const all = await Array.fromAsync(ottla.consumer({ assign: [topic], until: "end" }));
      return recordTable(all.filter(({ value }) => parseOrder(value).id === 0));
    },
    shown: /customer-\d+/,
  })),
  opening("the topics", [20_000], ({ ottla }) => ({
    route: "topics",
    render: async () =>
      table(
        (await ottla.admin().describeTopics(await ottla.admin().listTopics())).map(({ name, partitions }) => [name, partitions.length]),
      ),
    shown: /\b(orders|timed)(?=-\d)/,
  })),
  opening("a group", [20_000], async (trial, topic) => {
    const group = await trial.groupBehind(topic);
    return {
      route: `groups/${group}`,
      render: async () => table((await trial.ottla.admin().groupLag(group)).map(({ partition, lag }) => [`${topic}/${partition}`, lag])),
      shown: /timed-\d+-\d+(?=\/\d)/,
    };
  }),
  live("Live, a record at a time", [1, 4], 1),
  live("Live, a burst of records", [100, 5_000], 5_000),
  entry(
    "Save all",
    COUNTS,
    async (trial) => saveAll(await Tab.open(trial, `${trial.url}/#/topics/${await trial.input()}`)),
    async (trial) => {
      const topic = await trial.input();
      const file = await listen(trial, async (_, response) => {
        await exportRecords(trial.ottla, topic, "json", response.setHeader("content-disposition", "attachment"));
        response.end();
      });
      return saveAll(await Tab.open(trial, await barePage(trial, async () => `customer-0 <a href="${file}">Save all</a>`)));
    },
  ),
  entry(
    "import of CSV",
    COUNTS,
    importing(async (trial, topic) => {
      const tab = await Tab.open(trial, `${trial.url}/#/topics/${topic}`);
      await tab.shows(/Load a file…/).then(() => tab.click("Load a file…"));
      return tab;
    }),
    importing(async (trial, topic) => {
      const upload = "fetch('/', { method: 'POST', body: file.files[0] }).then(() => document.body.append('Written to the topic'))";
      const url = await listen(trial, async (request, response) => {
        if (request.method === "POST") await trial.ottla.producer().sendAll(topic, importRecords("csv", await text(request)));
        response.setHeader("content-type", "text/html").end(`<input id="file" type="file"><button onclick="${upload}">Load file</button>`);
      });
      return Tab.open(trial, url);
    }),
  ),
];
