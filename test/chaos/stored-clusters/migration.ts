/** Takes a stored cluster through its first start with the executable under test. */
import { expect } from "bun:test";
import { join } from "node:path";
import { SERVED_FORMAT } from "../../../src/metadata/cluster-format.ts";
import { LOG_PREFIX } from "../../../src/metadata/log/keys.ts";
import { decodeLogBatch } from "../../../src/metadata/log/log-batch.ts";
import type { FixtureCluster, Settings } from "../../fixtures/fixture-cluster.ts";
import { refusal, type SeenRequest } from "../../support/fake-s3.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";
import type { StoredCluster } from "./stored-clusters.ts";

const ACCEPT_EFFECTS = "upgrade.accept.effects";
const TEST_MS = 900_000;
const START_MS = 120_000;

const consentOf = ({ effects }: Pick<StoredCluster, "effects">): Settings => (effects ? { [ACCEPT_EFFECTS]: String(SERVED_FORMAT) } : {});

/** Declares a test that gets the unpacked fixture, without a running broker. */
export function testStored<Cluster extends FixtureCluster>(
  stored: StoredCluster<Cluster>,
  title: string,
  body: (cluster: Cluster) => Promise<void>,
): void {
  const whyNot = hasWeir ? stored.whyNot : weirMissing;
  const run = async (): Promise<void> => {
    using folder = new TemporaryFolder("stored");
    await mustRunTool(["tar", "-xzf", join(repositoryRoot, "test/fixtures", stored.fixture, "cluster.tar.gz"), "-C", folder.path]);
    // The address of the bucket is stored in the fixture, so a test of another file may be using it.
    const tryOpen = async (): Promise<Cluster | undefined> => {
      try {
        return new stored.Brokers(folder.path, weirExecutable);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") return undefined;
        throw error;
      }
    };
    await using cluster = (await askUntil(tryOpen, Boolean, TEST_MS))!;
    await body(cluster).catch((error: unknown) => {
      for (const broker of cluster.brokers) console.error(`the log of ${broker.bootstrap} ends with:\n${broker.logTail(8_000)}`);
      throw error;
    });
  };
  testIf(whyNot === undefined, whyNot ?? "")(`${stored.fixture} ${title}`, run, TEST_MS);
}

/** All brokers start at once, so each of them tries to migrate. */
export async function startAll<Cluster extends FixtureCluster>(stored: StoredCluster<Cluster>, cluster: Cluster): Promise<void> {
  cluster.settings = consentOf(stored);
  if (stored.hasSource) cluster.spawnSource();
  for (const nodeId of stored.nodeIds) stored.spawn(cluster, nodeId);
  await cluster.whenStarted();
}

/** The running cluster has the served format and all its data, goes on, and passes the audit. */
export async function expectMigrated<Cluster extends FixtureCluster>(stored: StoredCluster<Cluster>, cluster: Cluster): Promise<void> {
  expect(JSON.parse(await cluster.run("features describe --output json")).format).toMatchObject({ level: SERVED_FORMAT });
  await stored.expectWhole(cluster);
  await stored.goOn?.(cluster);
  await cluster.audit();
}

/** The hashes of all objects and files. */
async function hashStored({ bucket, folder }: FixtureCluster): Promise<Record<string, string>> {
  const hashes = Object.fromEntries([...bucket.objects].map(([key, bytes]) => [key, String(Bun.hash(bytes))]));
  for (const path of new Bun.Glob("{wal*,store/**}").scanSync(folder))
    hashes[path] = String(Bun.hash(await Bun.file(join(folder, path)).bytes()));
  return hashes;
}

/** A start without consent to the effects names them, and changes nothing. */
export async function expectRefusal<Cluster extends FixtureCluster>(stored: StoredCluster<Cluster>, cluster: Cluster): Promise<void> {
  const before = await hashStored(cluster);
  const broker = stored.spawn(cluster, 1);
  await broker.waitForLog("upgrade-effects", START_MS);
  expect({ exitCode: await broker.waitExit() }).toEqual({ exitCode: 2 });
  for (const words of [...stored.effects!, `${ACCEPT_EFFECTS}=${SERVED_FORMAT}`]) expect(broker.log()).toContain(words);
  await cluster.killBrokers();
  expect(await hashStored(cluster)).toEqual(before);
}

/** Names a write so that it has the same name in each start. An entry of the metadata log is named by the types of its records. */
function nameWrite({ method, key, body }: SeenRequest): string {
  if (method === "PUT" && key.includes(`/${LOG_PREFIX}`)) {
    const types = new Set(decodeLogBatch(body, key, tableCrc32c).records.map(({ type }) => type));
    return types.has("cluster-format") ? MIGRATION : `the entry ${[...types].sort().join("+")}`;
  }
  // A word with a digit, or a long word, is a number or an id.
  const words = key.split("/").map((word) => (/\d|.{20}/.test(word) ? "*" : word));
  return `${method} ${words.join("/")}`;
}

export const MIGRATION = "the migration's entry";

/**
 * All points up to the migration, and the point after each later entry of the log. Leaving out the others saves minutes, because a start
 * waits 10 s or more for a killed recovery of its WAL.
 */
function isUsualPoint(point: string, passed: readonly string[]): boolean {
  return point.endsWith(MIGRATION) || point.startsWith("after the entry") || !passed.some((each) => each.startsWith("after the"));
}

/**
 * Starts broker 1 again and again. Each time it is killed at the first wanted point at which it was not killed yet. A point lies before or
 * after a write to a bucket, and the broker never gets the response to that write. It ends with a complete start, and returns the points.
 */
export async function killAtEachWrite<Cluster extends FixtureCluster>(
  stored: StoredCluster<Cluster>,
  cluster: Cluster,
  isWanted = isUsualPoint,
): Promise<string[]> {
  // The other brokers do not run, so a start has no reason to wait long for their responses.
  cluster.settings = { ...consentOf(stored), "takeover.wait.ms": "1000" };
  cluster.moveStoreToBucket();
  const points: string[] = [];
  for (let isKilled = true; isKilled;) {
    isKilled = false;
    const broker = stored.spawn(cluster, 1);
    cluster.bucket.intercept = (request) => {
      if (isKilled) return refusal(503, "SlowDown");
      if (request.method === "GET" || request.method === "HEAD") return undefined;
      const write = nameWrite(request);
      const point = [`before ${write}`, `after ${write}`].find((each) => !points.includes(each) && isWanted(each, points));
      if (point === undefined) return undefined;
      points.push(point);
      isKilled = broker.child.kill("SIGKILL");
      return point.startsWith("before") ? refusal(503, "SlowDown") : undefined;
    };
    await broker.waitForLog("broker.started", START_MS).catch((error: unknown) => {
      if (!isKilled) throw error;
    });
    await cluster.killBrokers();
  }
  cluster.bucket.intercept = () => undefined;
  return points;
}
