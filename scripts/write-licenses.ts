/**
 * Writes dist/THIRD-PARTY-LICENSES.txt, the licences of all that is inside dist/weir. Both Dockerfiles copy it into the image.
 *
 *   bun scripts/write-licenses.ts [--target linux-x64|linux-arm64]
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { architectures, host } from "./lib/architectures.ts";
import { collectDependencies, LICENSES_FILE, renderLicenses } from "./lib/licenses.ts";
import { runMain, ScriptFailure } from "./lib/process.ts";

await runMain(() => {
  const args = process.argv.slice(2);
  const [flag, target = ""] = args.length === 0 ? ["--target", host] : args;
  const triple = architectures[target]?.triple;
  if (flag !== "--target" || args.length > 2 || triple === undefined) {
    throw new ScriptFailure(`usage: bun scripts/write-licenses.ts [--target ${Object.keys(architectures).join("|")}]`);
  }
  const text = renderLicenses(collectDependencies(triple));
  mkdirSync("dist", { recursive: true });
  writeFileSync(LICENSES_FILE, text);
  return 0;
});
