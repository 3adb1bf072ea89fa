/** Builds and starts `../floor/floor.c`. Needs a C compiler. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { getFreePorts } from "../../support/ports.ts";
import { mustRunTool } from "../../support/tools.ts";
import { type BenchServer, PlainProcess, type ServerName } from "../servers.ts";

/** Weir's usual pace: docs/decisions/0016-the-wal-paces-itself.md. */
const WRITES_PER_SECOND = 800;

/** Floors of one folder share their file, which is written once. Only one of them has load at a time. */
export async function startFloor(name: ServerName, folder: string, isPaced: boolean): Promise<BenchServer> {
  mkdirSync(folder, { recursive: true });
  const program = join(folder, "floor");
  await mustRunTool(["cc", "-O2", "-o", program, join(import.meta.dir, "..", "floor", "floor.c")]);
  const args = [String(getFreePorts(1)[0]), join(folder, "log"), String(isPaced ? WRITES_PER_SECOND : 0)];
  return await PlainProcess.start(name, [program, ...args, ...(name === "floor-eager" ? ["eager"] : [])]);
}
