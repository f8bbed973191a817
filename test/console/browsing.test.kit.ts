import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { type Browser, type BrowserContext, chromium, type Page } from "playwright-core";
import { browserPath } from "./browser.ts";

/** A browser in which somebody looks at the console. */
export class Browsing implements AsyncDisposable {
  readonly context: BrowserContext;
  /** What went wrong in the scripts of its pages. */
  readonly problems: string[] = [];
  readonly #browser: Browser;

  private constructor(browser: Browser, context: BrowserContext) {
    this.#browser = browser;
    this.context = context;
    // Enough for a busy machine, but below the limit of the test, whose error would not say what it waited for.
    context.setDefaultTimeout(200_000);
    context.on("weberror", (error) => this.problems.push(error.error().message));
  }

  static async start(args: readonly string[] = []): Promise<Browsing> {
    const browser = await chromium.launch({ executablePath: browserPath ?? "", args: ["--no-sandbox", ...args] });
    return new Browsing(browser, await browser.newContext({ ignoreHTTPSErrors: true }));
  }

  async open(address: string): Promise<Page> {
    const page = await this.context.newPage();
    await page.goto(address);
    return page;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#browser.close();
  }
}

/** A node with the console, and a directory of its own. */
export class ShownNode implements AsyncDisposable {
  readonly node: Node;
  readonly url: string;
  readonly #directory: string;

  private constructor(node: Node, directory: string) {
    this.node = node;
    this.url = `http://127.0.0.1:${node.httpAddress?.port}`;
    this.#directory = directory;
  }

  static async start(settings: Readonly<Record<string, string>> = {}): Promise<ShownNode> {
    const directory = await mkdtemp(join(tmpdir(), "ottla-console-"));
    const listeners = { listeners: "127.0.0.1:0", "grpc.listeners": "127.0.0.1:0", "http.listeners": "127.0.0.1:0" };
    const config = { "data.dir": directory, ...listeners, "http.api.enable": "local", ...settings };
    return new ShownNode(await Node.start({ config, logger: silentLogger }), directory);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.node.close();
    await rm(this.#directory, { recursive: true, force: true });
  }
}
