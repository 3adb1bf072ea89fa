/** The search for the records that a rewrite has removed reads objects that nothing refers to. */
import { expect, test } from "bun:test";
import { findCommits } from "../../../src/backup/transactions/commit-search.ts";
import { LaterRanges } from "../../../src/backup/transactions/later-ranges.ts";
import { TRANSACTIONS_TOPIC } from "../../../src/config/topics/topic-names.ts";
import { makeMarker } from "../../../src/partition/batch/control-batch.ts";
import { pageKey } from "../../../src/storage/upload/object-keys.ts";
import { buildTransactionBatch, encodeTransaction } from "../../../src/transaction/transaction-records.ts";
import { AuditedWorld } from "../audit/audited-world.ts";
import { createTopic } from "../controller/cluster-harness.ts";
import { append, applyAll, makeFields } from "./commit-samples.ts";
import { Vault, WatchedStore } from "./vault.ts";

test("a former page is not read as a segment", async () => {
  const base = await AuditedWorld.open(0);
  await base.drive(createTopic(base.broker, TRANSACTIONS_TOPIC, 1));
  await base.drive(createTopic(base.broker, "idle", 1));
  await base.drive(base.broker.close());
  const { world } = new Vault(base.clock);
  const { crc32c } = world;
  const pointMs = base.clock.wallMs();
  const cluster = await base.openCluster();
  const marker = { producerId: 7, producerEpoch: 0, isCommit: true, coordinatorEpoch: 0, transactionVersion: 0 } as const;
  const complete = encodeTransaction("x", { ...makeFields(pointMs, []), state: "CompleteCommit" }, 0);
  let image = await append(cluster.log.image, base.store, "orders", [makeMarker(marker, pointMs, false, crc32c)], pointMs - 1);
  image = await append(
    image,
    base.store,
    TRANSACTIONS_TOPIC,
    [buildTransactionBatch([complete], pointMs, 1 << 20, crc32c)!.bytes],
    pointMs - 1,
  );
  const [segmentKey, formerPage] = ["data/1-wal-1-0000000000000000", pageKey("data/1-wal-2-0000000000000000")];
  await base.store.put(formerPage, new Uint8Array(100));
  image = applyAll(
    image,
    [segmentKey, formerPage].map((objectKey) => ({ type: "object-written-off", objectKey, nodeId: 1, walId: "wal" })),
  );

  const store = new WatchedStore(base.store);
  const log = Object.create(cluster.log, {
    image: { value: image },
    readToEnd: { value: async () => {} },
  });
  const options = {
    cluster: { ...cluster, store, log },
    later: new LaterRanges(image),
    baseMs: pointMs,
    pointMs,
    uploadIntervalMs: 1_000,
    signal: new AbortController().signal,
  };
  await base.drive(findCommits(options, world));
  expect(store.calls.map(({ key }) => key).filter((key) => key.startsWith("data/1-wal-"))).toEqual([segmentKey]);
});
