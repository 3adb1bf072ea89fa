/**
 * The row `topic` of `../backup.ts`. The backup is a folder whose objects are built directly, from random records. Each object of 16 MiB
 * belongs by a twentieth to the wanted topic. The restored bytes are compared with those that were generated. The objects have no
 * checkpoints, so a command that continues reads the whole topic again.
 */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { openAuditedCluster } from "../../../src/audit/audited-cluster.ts";
import { Backup } from "../../../src/backup/backup.ts";
import { pointWriter } from "../../../src/backup/point-format.ts";
import { makePointImage, writePointImage } from "../../../src/backup/point-image.ts";
import { SegmentBuilder } from "../../../src/backup/segment-builder.ts";
import { withBackup } from "../../../src/cli/offline/backup-session.ts";
import { parseObjectStore } from "../../../src/config/storage-urls.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, fetchRequest, listOffset } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { WeirProcess } from "../../support/weir-process.ts";
import { type Row, runCommand } from "./command.ts";
import { produceSteadily, TOPIC } from "./copies.ts";

const PARTITIONS = 4;
const BATCH_RECORDS = 100;
const OTHER_BATCHES = 19;

/** Resolves with a hash of each partition of the topic `wanted`. */
function generate(folder: string, megabytes: number): Promise<readonly number[]> {
  const where = { url: join(folder, "vault"), profile: undefined, bufferBytes: undefined, output: "table" } as const;
  return withBackup(where, async ({ world, open, openBackup }) => {
    const bucket = await open(parseObjectStore(`file:${join(folder, "store")}`, "object.store"), { isReadOnly: true });
    const { clusterId, log } = await openAuditedCluster(bucket, world);
    const backup = await Backup.openFor(clusterId, await openBackup(false), world);
    const builder = new SegmentBuilder({ store: backup.store, crc32c: world.crc32c, writer: pointWriter(1), nonce: "0".repeat(16) });
    const timeMs = Date.now();
    const samples = Array.from({ length: 61 }, () =>
      encodeBatch({ values: Array.from({ length: BATCH_RECORDS }, () => randomBytes(990)) }),
    );
    const hashes = Array<number>(PARTITIONS).fill(0);
    const add = async (name: string, partition: number, number: number): Promise<Uint8Array> => {
      const { topicId } = log.image.getTopic(name)!;
      const [bytes, baseOffset] = [Buffer.from(samples[(number + partition) % samples.length]!), number * BATCH_RECORDS];
      const batch = { bytes, baseOffset, lastOffset: baseOffset + BATCH_RECORDS - 1, maxTimestampMs: timeMs };
      await builder.add({ topicId, partition }, log.image.getPartition(topicId, partition)!.leaderEpoch, batch);
      return bytes;
    };
    for (let number = 0; number < megabytes * 10; number++) {
      const partition = number % PARTITIONS;
      hashes[partition] = Bun.hash.crc32(await add("wanted", partition, Math.floor(number / PARTITIONS)), hashes[partition]);
      for (let other = 0; other < OTHER_BATCHES; other++) await add("others", 0, number * OTHER_BATCHES + other);
    }
    const image = makePointImage(log.image, await builder.finish());
    const snapshot = await writePointImage(image, { store: backup.store, number: 1, stored: [] }, world);
    const source = { slot: log.image.slot, hash: log.image.hashText, nextObjectNumber: 0, incarnations: [] };
    await backup.add({ number: 1, floor: 1, timeMs, topics: 2, objects: 0, bytes: 0, source, partialTransactions: [], snapshot });
    return hashes;
  });
}

async function readHash(connection: KafkaConnection, topic: string, partition: number): Promise<number> {
  const end = Number((await listOffset(connection, topic, partition, -1n)).offset);
  let hash = 0;
  for (let offset = 0; offset < end; ) {
    const answer = await connection.request(fetchApi, 12, fetchRequest(topic, partition, offset, { maxBytes: 8 << 20 }));
    const { errorCode, records } = answer.responses[0]!.partitions[0]!;
    if (errorCode !== 0) throw new Error(`Fetch answered error ${errorCode}`);
    hash = Bun.hash.crc32(records as Uint8Array, hash);
    for (let rest = Buffer.from(records as Uint8Array); rest.length > 0; rest = rest.subarray(12 + rest.readInt32BE(8)))
      offset += BATCH_RECORDS;
  }
  return hash;
}

export async function measureTopicRestore(executable: string, megabytes: number): Promise<readonly Row[]> {
  using folder = new TemporaryFolder("backup");
  await using weir = await WeirProcess.start({ folder: folder.path, executable });
  using connection = await KafkaConnection.open(weir.kafkaPort);
  for (const name of ["wanted", "others", TOPIC])
    await createTopicRaw(connection, name, { partitions: name === "wanted" ? PARTITIONS : 1 });
  const hashes = await generate(folder.path, megabytes);
  const findP99 = (waits: number[]): string => waits.sort((left, right) => left - right)[Math.floor(0.99 * waits.length)]!.toFixed(1);
  const rows: Row[] = [{ row: "no restore", "producer's p99 ms": findP99(await produceSteadily(connection)) }];
  for (const name of ["at-once", "after-a-kill"]) {
    const words = ["restore", "--from", join(folder.path, "vault"), "--topic", "wanted", "--as", name, "--output", "json"];
    const command = [executable, ...words, "--bootstrap-server", weir.bootstrap];
    const killMs = performance.now() + Number(rows.at(-1)!.s) * 500;
    if (name === "after-a-kill") await runCommand(command, undefined, () => performance.now() > killMs);
    let isOver = false;
    const restoring = runCommand(command, undefined).finally(() => {
      isOver = true;
    });
    const waits: number[] = [];
    while (!isOver) waits.push(...(await produceSteadily(connection)));
    const { stdout, seconds, peakMB } = await restoring;
    for (const [partition, hash] of hashes.entries())
      if ((await readHash(connection, name, partition)) !== hash) throw new Error(`${name}-${partition} has other bytes`);
    const readMB = Math.round((JSON.parse(stdout) as { readBytes: number }).readBytes / 1e6);
    rows.push({ row: name, s: seconds.toFixed(1), "read MB": readMB, "peak MB": peakMB, "producer's p99 ms": findP99(waits) });
  }
  return rows;
}
