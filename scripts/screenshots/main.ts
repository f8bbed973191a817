// Takes the pictures of the console for README.md and docs/guides/console.md, in light and dark: npm run screenshots
// On Linux the fonts decide how they look: install Inter (Debian: fonts-inter).
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { type BrowserContext, chromium, type Page } from "playwright-core";
import { browserPath } from "../../test/console/browser.ts";
import { ClusterProcesses, documentedSite } from "../../test/rigs/cluster-processes.ts";
import { openShop, sendEmails, stockShop } from "./shop.ts";

const MAX_BYTES = 100_000;
const CHART_MS = 120_000;

/** Many Linux systems have DejaVu Sans for whatever is not installed. Without it they take the next one. */
const fonts = `<?xml version="1.0"?><!DOCTYPE fontconfig SYSTEM "fonts.dtd">
<fontconfig>
  <include ignore_missing="yes">/etc/fonts/fonts.conf</include>
  <selectfont><rejectfont><pattern><patelt name="family"><string>DejaVu Sans</string></patelt></pattern></rejectfont></selectfont>
</fontconfig>`;

const directory = await mkdtemp(join(tmpdir(), "ottla-screenshots-"));
const fontsFile = join(directory, "fonts.conf");
await writeFile(fontsFile, fonts);
try {
  await using cluster = await ClusterProcesses.start({ directory, site: documentedSite, settings: { "http.api.enable": "local" } });
  const schemaRegistry = `http://${cluster.node(1).http}/registry`;
  const shop = await stockShop({ bootstrap: cluster.bootstrap, schemaRegistry }, 100_000);
  openShop(shop, 30);
  await sendEmails(shop);
  const browser = await chromium.launch({
    executablePath: browserPath ?? "",
    args: ["--no-sandbox"],
    env: { ...process.env, FONTCONFIG_FILE: fontsFile },
  });
  const context = await browser.newContext({ viewport: { width: 1240, height: 800 }, deviceScaleFactor: 2 });
  context.setDefaultTimeout(300_000);
  const open = (hash: string): Promise<Page> => opened(context, `http://${cluster.node(1).http}/${hash}`);

  // Their charts fill while they are open.
  const group = await open("#/groups/search-index");
  const overview = await open("#/");
  const records = await open(`#/topics/orders/records?find=${encodeURIComponent("value.total>60")}`);
  // Rows move until the search has ended.
  await records.locator("[role=status][aria-busy=false]").waitFor();
  await records.locator(".records .row").nth(3).click();
  await take(records, "console-records");
  await delay(CHART_MS);
  await group.locator(".badge.growing").waitFor();
  await take(group, "console-group");
  const letters = await open("#/topics/payments-failed");
  await letters.locator(".records .row").first().click();
  await take(letters, "console-dead-letters");

  await overview.getByText("Healthy").waitFor();
  await cluster.killNode(2);
  await overview.getByText("Broker 2 is fenced", { exact: true }).waitFor();
  await take(overview, "console-cluster");
  await browser.close();
} finally {
  await rm(directory, { recursive: true, force: true });
}
process.exit();

async function opened(context: BrowserContext, url: string): Promise<Page> {
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

/** Writes a page as it looks now to docs/images/NAME-light.webp and docs/images/NAME-dark.webp. */
async function take(page: Page, name: string): Promise<void> {
  await page.evaluate("scrollTo(0, 0)");
  const session = await page.context().newCDPSession(page);
  for (const colorScheme of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme });
    let picture: Buffer;
    let quality = 90;
    do {
      const { data } = await session.send("Page.captureScreenshot", { format: "webp", quality });
      picture = Buffer.from(data, "base64");
      quality -= 10;
    } while (picture.length > MAX_BYTES && quality > 0);
    await writeFile(fileURLToPath(new URL(`../../docs/images/${name}-${colorScheme}.webp`, import.meta.url)), picture);
    console.log(`docs/images/${name}-${colorScheme}.webp ${Math.round(picture.length / 1000)} KB`);
  }
}
