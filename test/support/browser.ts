/** Headless Chromium for the console's pages. A tab records console errors, uncaught exceptions, CSP violations and foreign requests. */
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { AxeResults } from "axe-core";
import type { Browser, Page } from "playwright-core";
import { repositoryRoot } from "./tools.ts";
import { hasWeir, weirMissing } from "./weir-process.ts";

/** The headless shell has the same engine, and builds no browser window for each tab. */
const chromiumPath = Bun.which("chromium-headless-shell") ?? Bun.which("chromium") ?? Bun.which("chromium-browser");

/** For `testIf(canBrowse, browserMissing)`. */
export const canBrowse = chromiumPath !== null && hasWeir;
export const browserMissing = hasWeir ? "chromium is not on the PATH" : weirMissing;

const FLAGS = [
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];

/** Runs in the page. It compares the box of each such text with those of the elements that clip it. */
const FIND_CUT_OFF = String.raw`(async () => {
  await new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(() => setTimeout(resolve))));
  const found = [];
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const { data, parentElement } = texts.currentNode;
    const isWanted = parentElement.closest("th, .messages-titles") || /\b\d\d:\d\d\b|\b\d+ \w+ ago\b/.test(data);
    if (!isWanted || parentElement.closest(".visually-hidden, .user-text, pre, textarea") || !parentElement.checkVisibility()) continue;
    const range = document.createRange();
    range.selectNode(texts.currentNode);
    const { left, right } = range.getBoundingClientRect();
    let isCut = right > innerWidth;
    for (let box = parentElement; box !== null && !isCut; box = box.matches("dialog") ? null : box.parentElement) {
      const edges = box.getBoundingClientRect();
      isCut = getComputedStyle(box).overflowX !== "visible" && (left < edges.left - 0.1 || right > edges.right + 0.1);
    }
    if (isCut) found.push(data);
  }
  return [...new Set(found)];
})()`;

export interface TabOptions {
  readonly width?: number;
  readonly height?: number;
  readonly scheme?: "light" | "dark";
  /** Chromium logs every answer with an error status. These statuses are part of the test. */
  readonly expectedStatuses?: readonly number[];
  /** Requests to these are part of the test. */
  readonly otherOrigins?: readonly string[];
}

export async function launchBrowser(): Promise<Browser> {
  if (chromiumPath === null) throw new Error(browserMissing);
  const { chromium } = await import("playwright-core");
  return chromium.launch({ executablePath: chromiumPath, args: FLAGS });
}

/** With `await using`, the test fails at its end if the tab has recorded a problem. */
export class Tab {
  readonly page: Page;
  readonly problems: string[] = [];

  private constructor(page: Page) {
    this.page = page;
  }

  /** It has cookies of its own. `origin` is "http://127.0.0.1:PORT", so `page.goto` takes a path. */
  static async open(browser: Browser, origin: string, options: TabOptions = {}): Promise<Tab> {
    const { width = 1440, height = 900, scheme = "light", expectedStatuses = [], otherOrigins = [] } = options;
    const context = await browser.newContext({
      baseURL: origin,
      viewport: { width, height },
      colorScheme: scheme,
      locale: "en-US",
      timezoneId: "UTC",
      ignoreHTTPSErrors: true,
    });
    context.setDefaultTimeout(30_000);
    const tab = new Tab(await context.newPage());
    tab.page.on("pageerror", (error) => tab.problems.push(`uncaught: ${error.stack ?? error.message}`));
    tab.page.on("console", (message) => {
      const status = Number(/responded with a status of (\d+)/.exec(message.text())?.[1]);
      if (message.type() === "error" && !expectedStatuses.includes(status))
        tab.problems.push(`${message.text()} (${message.location().url})`);
    });
    tab.page.on("request", (request) => {
      if (![origin, ...otherOrigins].includes(new URL(request.url()).origin)) tab.problems.push(`foreign request: ${request.url()}`);
    });
    return tab;
  }

  /** Opens the menu `menu`, and clicks its button `item`. */
  async clickInMenu(menu: string, item: string): Promise<void> {
    await this.page.getByRole("button", { name: menu, exact: true }).click();
    await this.page.getByRole("group", { name: menu }).getByRole("button", { name: item, exact: true }).click();
  }

  /** Opens the menu `menu`, selects `option` in its field `label`, and closes the menu. */
  async selectInMenu(menu: string, label: string, option: string): Promise<void> {
    await this.page.getByRole("button", { name: menu, exact: true }).click();
    await this.page.getByRole("group", { name: menu }).getByLabel(label).selectOption(option);
    await this.page.keyboard.press("Escape");
  }

  /** What axe finds in the page as it is now, one line for each element. */
  async findAxeViolations(): Promise<string[]> {
    // The debugger's evaluation is not subject to the Content-Security-Policy.
    if (await this.page.evaluate("window.axe === undefined")) {
      await this.page.evaluate(readFileSync(require.resolve("axe-core/axe.min.js"), "utf8"));
    }
    const { violations } = await this.page.evaluate<AxeResults>("axe.run({ resultTypes: ['violations'], preload: false })");
    return violations.flatMap(({ id, nodes }) =>
      nodes.map(({ html, failureSummary }) => `${id}: ${html.slice(0, 200)}: ${failureSummary}`),
    );
  }

  /** Whether the page is wider than the window. */
  overflows(): Promise<boolean> {
    return this.page.evaluate("document.documentElement.scrollWidth > innerWidth");
  }

  /** The column titles and times that a desktop or a phone does not show whole: clipped, or beyond the edge of a table that scrolls. */
  async findCutOff(): Promise<string[]> {
    const size = this.page.viewportSize()!;
    const found: string[] = [];
    for (const width of [1440, 390]) {
      await this.page.setViewportSize({ ...size, width });
      for (const text of await this.page.evaluate<string[]>(FIND_CUT_OFF)) found.push(`"${text}" at ${width} px in ${this.page.url()}`);
    }
    await this.page.setViewportSize(size);
    return found;
  }

  /** Writes build/screenshots/NAME.png. */
  async screenshot(name: string): Promise<void> {
    const folder = join(repositoryRoot, "build", "screenshots");
    mkdirSync(folder, { recursive: true });
    await this.page.screenshot({ path: join(folder, `${name}.png`), fullPage: true, caret: "initial" });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const problems = [...this.problems];
    await this.page.context().close();
    if (problems.length > 0) throw new Error(`the browser reported:\n${problems.join("\n")}`);
  }
}
