/**
 * Checks that a module (a folder of src/) imports only modules below it, and that no two files import each other in a circle.
 * It also checks the border of the core (`lib/core-border.ts`).
 * The order of the modules is the one of src/README.md; `allowedImports` below is where it is stated for the machine.
 */
import { dirname, join, normalize } from "node:path/posix";
import { BORDER_EXCEPTIONS, SERVICE_EXCEPTIONS } from "./border-exceptions.ts";
import { checkBorder, listCrossings, listServiceCrossings } from "./lib/core-border.ts";
import { runMain } from "./lib/process.ts";
import { blankComments, type Finding, lineOf, readSourceFiles, report, type SourceFile } from "./lib/source-files.ts";

const serving = ["protocol", "security", "config", "telemetry", "base"];
const storageAndBelow = ["objectstore", "flow", "native"];
const metadataAndStorage = ["metadata", "storage"];

/**
 * Module -> modules it may import, itself excepted. `main` is src/main.ts, which only dispatches; `broker/wire-up.ts` is the one place that
 * constructs the big parts. `protocol` and `security` serve partition and above; `telemetry` serves all, and `config` all above
 * `objectstore`; `base` imports nothing.
 */
export const allowedImports: Readonly<Record<string, readonly string[]>> = (() => {
  const controller = ["peer", ...metadataAndStorage, ...storageAndBelow, ...serving];
  const partition = ["controller", ...controller];
  const coordinator = ["partition", ...partition];
  const cluster = ["machine", ...coordinator];
  const group = ["coordinator", ...coordinator];
  const api = ["table", "link", "group", "transaction", "share", "registry", "schema", "zones", "cluster", ...group];
  const server = ["api", ...api];
  const broker = ["client", "server", "console", "maintenance", "machine", "cloud", ...server];
  const recovery = ["broker", ...broker];
  const cli = ["bench", "backup", "audit", "recovery", ...recovery];
  return {
    main: ["cli", ...cli],
    cli,
    bench: ["client", ...serving],
    recovery,
    backup: ["audit", "group", "transaction", "registry", "schema", ...group],
    broker,
    client: ["schema", ...serving],
    server: ["console", ...server],
    console: ["client", ...server],
    api,
    link: ["client", "group", "share", "registry", "schema", "cluster", ...group],
    table: ["registry", "schema", "machine", ...coordinator],
    group,
    transaction: group,
    share: group,
    registry: ["schema", ...group],
    schema: ["machine", "telemetry", "base"],
    coordinator,
    zones: coordinator,
    cluster,
    maintenance: coordinator,
    partition,
    controller,
    machine: ["metadata", "config", "telemetry", "base"],
    cloud: ["config", "telemetry", "base"],
    audit: [...metadataAndStorage, ...storageAndBelow, "telemetry", "base"],
    peer: [...storageAndBelow, ...serving],
    metadata: ["storage", ...storageAndBelow, "config", "telemetry", "base"],
    storage: [...storageAndBelow, "config", "telemetry", "base"],
    config: ["objectstore", "flow", "telemetry", "base"],
    objectstore: ["flow", "native", "telemetry", "base"],
    flow: ["telemetry", "base"],
    native: ["telemetry", "base"],
    security: ["metadata", "protocol", "config", "telemetry", "base"],
    protocol: ["native", "config", "telemetry", "base"],
    telemetry: ["base"],
    base: [],
  };
})();

interface Import {
  readonly target: string;
  readonly line: number;
  readonly isTypeOnly: boolean;
}

const importPattern = /(?:\bfrom\s*|\bimport\s*\(\s*|\bimport\s+)"([^"]+)"/g;

function importsOf(file: SourceFile): Import[] {
  const text = blankComments(file.text);
  const imports: Import[] = [];
  for (const match of text.matchAll(importPattern)) {
    const specifier = match[1] ?? "";
    if (!specifier.startsWith(".")) continue;
    const isTypeOnly = /^(?:import|export) type\b/.test(text.slice(text.lastIndexOf(";", match.index) + 1, match.index).trimStart());
    imports.push({ target: normalize(join(dirname(file.path), specifier)), line: lineOf(text, match.index), isTypeOnly });
  }
  return imports;
}

/** "src/storage/wal/x.ts" -> "storage"; src/main.ts -> "main"; undefined outside src/. */
export function moduleOf(path: string): string | undefined {
  const [top, module] = path.split("/");
  if (top !== "src" || module === undefined) return undefined;
  return module.endsWith(".ts") ? module.slice(0, -3) : module;
}

/** The console's pages run in a browser. */
export const isPage = (path: string): boolean => path.startsWith("src/console/pages/");

/** They import only each other, and must read a value in the browser as the broker does. */
const SHARED_WITH_PAGES = [
  "src/base/collections/offset-gaps.ts",
  "src/base/units.ts",
  "src/base/text/elapsed.ts",
  "src/base/text/name-doubt.ts",
  "src/base/text/render-bytes.ts",
  "src/base/text/text-file.ts",
  "src/base/text/typed-name.ts",
  "src/client/records/key-holders.ts",
  "src/client/records/plain-decoders.ts",
  "src/config/findings/finding-codes.ts",
  "src/config/topics/cleanup-policy.ts",
  "src/config/topics/topic-names.ts",
  "src/console/api/records/export-range.ts",
];

/** They load zod, which would slow the start of every broker and command. */
const REPORT_SCHEMAS = ["src/protocol/report-schemas.ts", "src/client/admin/result-schemas.ts"];

export function checkLayers(files: readonly SourceFile[]): Finding[] {
  const findings: Finding[] = [];
  for (const file of files) {
    const module = moduleOf(file.path);
    if (module === undefined) continue;
    const allowed = allowedImports[module];
    if (allowed === undefined) {
      findings.push({ path: file.path, message: `"${module}" is not a module that scripts/check-layers.ts knows` });
      continue;
    }
    for (const { target, line, isTypeOnly } of importsOf(file)) {
      if (isPage(file.path) !== isPage(target) && !isTypeOnly && !SHARED_WITH_PAGES.includes(target)) {
        findings.push({ path: file.path, line, message: `the pages and the broker share only types, so this must not import ${target}` });
      }
      if (REPORT_SCHEMAS.includes(target) && !isTypeOnly && module !== "console" && !REPORT_SCHEMAS.includes(file.path)) {
        findings.push({ path: file.path, line, message: `${target} loads zod, so use "import type"` });
      }
      const targetModule = moduleOf(target);
      if (targetModule === undefined) {
        const isAsset = /^build\/(?:native|console)\//.test(target) || target === "package.json";
        if (!isAsset) findings.push({ path: file.path, line, message: `src/ must not import ${target}` });
      } else if (targetModule !== module && !allowed.includes(targetModule)) {
        findings.push({ path: file.path, line, message: `${module} must not import ${targetModule} (${target}): it is not below it` });
      }
    }
  }
  return [...findings, ...findCycles(files)];
}

/** Circles of imports between files. Imports of types count too: move the shared type to the lower file. */
export function findCycles(files: readonly SourceFile[]): Finding[] {
  const graph = new Map<string, readonly string[]>();
  for (const file of files) {
    graph.set(
      file.path,
      importsOf(file).map((entry) => entry.target),
    );
  }
  const findings: Finding[] = [];
  const state = new Map<string, "open" | "done">();
  const path: string[] = [];
  const visit = (node: string): void => {
    state.set(node, "open");
    path.push(node);
    for (const next of graph.get(node) ?? []) {
      if (!graph.has(next)) continue;
      if (state.get(next) === "open") {
        findings.push({ path: node, message: `import cycle: ${[...path.slice(path.indexOf(next)), next].join(" -> ")}` });
      } else if (!state.has(next)) {
        visit(next);
      }
    }
    path.pop();
    state.set(node, "done");
  };
  for (const node of graph.keys()) if (!state.has(node)) visit(node);
  return findings;
}

function main(): number {
  const files = readSourceFiles((path) => path.startsWith("src/") && /\.tsx?$/.test(path));
  const crossings = listCrossings(new Map(files.map((file) => [file.path, importsOf(file).map(({ target }) => target)])));
  return report("layers", [
    ...checkLayers(files),
    ...checkBorder(crossings, BORDER_EXCEPTIONS),
    ...checkBorder(listServiceCrossings(files), SERVICE_EXCEPTIONS, "service"),
  ]);
}

if (import.meta.main) await runMain(main);
