/** Bundles and compresses the console's pages. src/console/page-files.ts serves the result. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { PageFile } from "../../src/console/page-files.ts";
import { repositoryRoot, ScriptFailure } from "./process.ts";

const folder = join(repositoryRoot, "src/console/pages");

function toFile(path: string, type: string, text: string): PageFile {
  return { path, type, gzipBase64: Buffer.from(Bun.gzipSync(text, { level: 9 })).toString("base64") };
}

function toAsset(name: string, type: string, text: string): PageFile {
  return toFile(`/assets/${name.replace(".", `-${Bun.hash(text).toString(36)}.`)}`, type, text);
}

export async function bundlePages(): Promise<PageFile[]> {
  const { success, logs, outputs } = await Bun.build({
    entrypoints: [join(folder, "main.tsx")],
    target: "browser",
    minify: true,
    jsx: { runtime: "automatic", importSource: "preact", development: false },
    throw: false,
  });
  if (!success) throw new ScriptFailure(`the console's pages cannot be bundled:\n${logs.map((log) => Bun.inspect(log)).join("\n")}`);
  const assets = new Map([["icon.svg", toAsset("icon.svg", "image/svg+xml", readFileSync(join(folder, "icon.svg"), "utf8"))]]);
  for (const output of outputs) assets.set(basename(output.path), toAsset(basename(output.path), output.type, await output.text()));
  let page = readFileSync(join(folder, "index.html"), "utf8");
  for (const [name, { path }] of assets) page = page.replace(`"/assets/${name}"`, `"${path}"`);
  return [toFile("/", "text/html; charset=utf-8", page), ...assets.values()];
}

/** Writes the file that src/console/pages-bundle.ts imports. */
export async function writePages(): Promise<void> {
  const path = join(repositoryRoot, "build/console/pages.bin");
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, JSON.stringify(await bundlePages()));
}
