/** Brokers whose buckets have S3's latency, with a topic of six partitions and both coordinators. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { TestAuthority } from "../../support/certificates.ts";
import { startSlowBucket } from "../../support/slow-bucket.ts";
import { mustRunTool } from "../../support/tools.ts";
import { WeirProcess } from "../../support/weir-process.ts";

export const WALS = ["device", "express", "s3"] as const;
export type Wal = (typeof WALS)[number];
export const TOPICS = ["input", "output"] as const;

export interface Stage {
  readonly bootstrap: string;
  /** `partitions`: as `weir cluster move` takes them. */
  move(partitions: string, toNodeId: number): Promise<unknown>;
}

/** A device is a file in memory. The buckets are behind TLS. */
export async function openStage(
  parts: AsyncDisposableStack,
  executable: string,
  wal: Wal,
  brokerCount: number,
  overrides: readonly string[] = [],
): Promise<Stage> {
  const root = mkdtempSync("/dev/shm/weir-bench-");
  parts.defer(() => rmSync(root, { recursive: true }));
  const authority = new TestAuthority();
  const tls = authority.issue("bucket");
  const environment = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", NODE_EXTRA_CA_CERTS: join(root, "ca.pem") };
  writeFileSync(environment.NODE_EXTRA_CA_CERTS, authority.cert);
  const bucket = parts.use(await startSlowBucket("standard", { tls }));
  const fast = wal === "express" ? parts.use(await startSlowBucket("fast", { tls })) : undefined;
  const start = async (nodeId: number): Promise<WeirProcess> => {
    const folder = join(root, `broker-${nodeId}`);
    mkdirSync(folder);
    const device = `file:${join(folder, "wal")}?size=256MiB`;
    const settings = {
      "node.id": String(nodeId),
      "cluster.brokers": "many",
      "object.store": bucket.urlOf("weir"),
      "offsets.topic.num.partitions": "1",
      "transaction.state.log.num.partitions": "1",
      "group.initial.rebalance.delay.ms": "0",
      wal: { device, express: `mirror:${device},express:`, s3: "s3:" }[wal],
      ...(fast && { "broker.rack": "a", "zone.buckets": `b=${fast.urlOf("fast")}` }),
    };
    return parts.use(
      await WeirProcess.start({ folder, executable, environment, settings, args: overrides.flatMap((each) => ["--override", each]) }),
    );
  };
  const { bootstrap } = await start(1);
  await Promise.all(Array.from({ length: brokerCount - 1 }, (_, index) => start(index + 2)));
  const weir = (...words: string[]) => mustRunTool([executable, ...words, "--bootstrap-server", bootstrap]);
  await Promise.all(TOPICS.map((name) => weir("topic", "create", name, "--partitions", "6")));
  return { bootstrap, move: (partitions, toNodeId) => weir("cluster", "move", partitions, "--to", String(toNodeId)) };
}
