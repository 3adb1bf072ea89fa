/** Starts the real Iceberg catalogs that `setup.sh` installs. Their warehouse is a folder. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { compileJava } from "../compile-java.ts";
import { getFreePortRun } from "../ports.ts";
import { TemporaryFolder } from "../temporary.ts";
import { hasTool, repositoryRoot } from "../tools.ts";

export interface OutsideCatalogServer extends AsyncDisposable {
  /** Without `/v1`. */
  readonly uri: string;
  /** A folder. */
  readonly warehouse: string;
}

/** The name by which a client of Unity Catalog asks for its warehouse. */
export const UNITY_WAREHOUSE = "company";

const homeOf = (part: string): string => join(repositoryRoot, "build", "lake", part);
const isInstalled = (part: string): boolean => existsSync(join(homeOf(part), "installed")) && hasTool("javac");

export const hasOutsideCatalog = isInstalled("catalog");
export const hasUnityCatalog = isInstalled("unity");

/** Starts Iceberg's own REST catalog. */
export const startOutsideCatalog = (): Promise<OutsideCatalogServer> => startServer("catalog", "OutsideCatalog");

export async function startUnityCatalog(): Promise<OutsideCatalogServer> {
  const server = await startServer("unity", "UnityCatalog", String(getFreePortRun(1)));
  const api = `${server.uri}/api/2.1/unity-catalog`;
  const body = JSON.stringify({ name: UNITY_WAREHOUSE });
  const answer = await fetch(`${api}/catalogs`, { method: "POST", headers: { "content-type": "application/json" }, body });
  if (answer.ok) return { ...server, uri: `${api}/iceberg` };
  const reason = await answer.text();
  await server[Symbol.asyncDispose]();
  throw new Error(`Unity Catalog has created no warehouse: ${reason}`);
}

async function startServer(part: string, mainClass: string, ...more: readonly string[]): Promise<OutsideCatalogServer> {
  const [classes, jars] = [join(homeOf(part), "classes"), join(homeOf(part), "lib", "*")];
  await compileJava(classes, jars, join(import.meta.dir, part, `${mainClass}.java`));
  const folder = new TemporaryFolder("outside-catalog");
  const options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m", `-Djava.io.tmpdir=${folder.path}`];
  const child = Bun.spawn(["java", ...options, "-cp", `${classes}:${jars}`, mainClass, folder.path, ...more], {
    cwd: folder.path,
    stdin: "pipe",
    stdout: "pipe",
    stderr: "pipe",
  });
  const errors = new Response(child.stderr).text();
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await child.exited;
    folder[Symbol.dispose]();
  };
  let printed = "";
  for await (const chunk of child.stdout) {
    printed += Buffer.from(chunk).toString();
    const port = /^(\d+)\n/m.exec(printed)?.[1];
    if (port !== undefined)
      return { uri: `http://127.0.0.1:${port}`, warehouse: join(folder.path, "warehouse"), [Symbol.asyncDispose]: stop };
  }
  await stop();
  throw new Error(`${mainClass} did not start: ${printed}${await errors}`);
}
