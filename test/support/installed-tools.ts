/**
 * Programs of others that tests take from a cache. A cache outlives the checkout that filled it, so it counts only if it holds the versions
 * that this checkout pins. Each function answers why the tests must do without, or undefined.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { repositoryRoot } from "./tools.ts";

export const cacheHome = process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache");
/** Where test/support/kafka-peer/setup.sh puts Kafka's jars. */
export const kafkaPeerHome = process.env.KAFKA_PEER_HOME ?? join(cacheHome, "kafka-peer");
/** Where test/support/s3/start-s3.sh puts the servers that it builds. */
export const s3ServersHome = process.env.S3_SERVER_CACHE ?? join(cacheHome, "s3-servers");
const pythonHome = join(repositoryRoot, "build", "venv");
export const python = join(pythonHome, "bin", "python");
const schemathesisHome = join(repositoryRoot, "build", "schemathesis");
export const schemathesis = join(schemathesisHome, "bin", "schemathesis");

/** The scripts of kafka-peer/ make the same check before they start Java, so it is theirs that is asked. */
export function whyNoKafkaPeer(home = kafkaPeerHome): string | undefined {
  const command = ["bash", "-c", '. "$0" && need_setup', join(import.meta.dir, "kafka-peer", "env.sh")];
  const { exitCode, stderr } = Bun.spawnSync(command, { env: { ...process.env, KAFKA_PEER_HOME: home } });
  return exitCode === 0 ? undefined : stderr.toString().trim();
}

/** `name`: a package that .ci/install pins. */
export function whyNoPythonClient(name: string, home = pythonHome): string | undefined {
  const pinned = new RegExp(`[" ]${name}==([\\w.]+)`).exec(readFileSync(join(repositoryRoot, ".ci", "install"), "utf8"))?.[1];
  if (pinned === undefined) throw new Error(`.ci/install pins no version of ${name}`);
  const prefix = `${name.replaceAll("-", "_")}-`;
  const installed = listPackages(home).find((folder) => folder.startsWith(prefix));
  if (installed === `${prefix}${pinned}`) return undefined;
  const found = installed === undefined ? "" : `, and it has ${installed.slice(prefix.length)}`;
  return `needs build/venv with ${name} ${pinned}${found} (see .ci/install)`;
}

export function whyNoSchemathesis(): string | undefined {
  return whyNoPythonClient("schemathesis", schemathesisHome)?.replace("build/venv", "build/schemathesis");
}

/** As NAME-VERSION. */
function listPackages(home: string): readonly string[] {
  if (!existsSync(join(home, "bin", "python"))) return [];
  const folders = readdirSync(join(home, "lib")).flatMap((version) => readdirSync(join(home, "lib", version, "site-packages")));
  return folders.filter((folder) => folder.endsWith(".dist-info")).map((folder) => folder.slice(0, -".dist-info".length));
}

/** Whether the version that s3/start-s3.sh pins is built. */
export function isS3ServerBuilt(kind: string, home = s3ServersHome): boolean {
  const script = readFileSync(join(import.meta.dir, "s3", "start-s3.sh"), "utf8");
  const pinned = new RegExp(`${kind.toUpperCase()}_VERSION=(\\S+)`).exec(script)?.[1];
  return existsSync(join(home, `${kind}-${pinned}`));
}
