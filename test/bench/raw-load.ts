/** The light load program in `rawload/`. It sends ready-made Produce requests, so that the broker's own cost and latency show. */
import { join } from "node:path";
import { mustRunTool, repositoryRoot } from "../support/tools.ts";

/** Resolves with the path of the program. Needs Go. */
export async function buildRawLoad(): Promise<string> {
  const program = join(repositoryRoot, "build", "bench", "rawload");
  await mustRunTool(["go", "build", "-buildvcs=false", "-o", program, "."], { cwd: join(import.meta.dir, "rawload") });
  return program;
}
