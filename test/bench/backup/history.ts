/**
 * The rows of `../backup.ts` for the past of `../long-history.ts`.
 *
 * Real are the executable, the image, all pages, and each byte that a command reads, verifies or writes. The bucket makes an old object when
 * it is read: 64 MiB with a real index, whose batches are zeros. Nobody can wait for 600 TB, so:
 *
 * - `create` and `restore` continue an interrupted command. The target claims to have everything, except the pages of `OPEN_PARTITIONS` and a
 *   few objects. It forgets what it receives of the past.
 * - `prune` is a second `create`, with --keep. It reads all pages. Its listing does not show the objects of the past.
 * - `verify` and `restore` are stopped after `READ_OBJECTS`.
 */
import { isPageKey } from "../../../src/storage/upload/object-keys.ts";
import { BUCKET_ENVIRONMENT } from "../../chaos/hosts/bucket.ts";
import { FakeS3, refusal } from "../../support/fake-s3.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { WeirProcess } from "../../support/weir-process.ts";
import { OBJECT_BYTES } from "../long-history/hollow-object.ts";
import { Past } from "../long-history/past.ts";
import { type Row, runCommand, toUrl } from "./command.ts";

const TOPIC = "history";
const PARTITIONS = 1_000;
const OPEN_PARTITIONS = 1;
/** So many of the objects that a command asks for are there before one is missing. A prime, so that it hits all partitions. */
const MISSING_EVERY = 2_003;
const READ_OBJECTS = 20;

async function createCluster(store: string): Promise<void> {
  using folder = new TemporaryFolder("backup");
  await using weir = await WeirProcess.start({ folder: folder.path, settings: { "object.store": store }, environment: BUCKET_ENVIRONMENT });
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await createTopicRaw(connection, TOPIC, { partitions: PARTITIONS, configs: { "retention.ms": "-1" } });
  if ((await weir.stop()) !== 0) throw new Error(`the broker did not stop cleanly:\n${weir.logTail()}`);
}

/** `pruneSeconds`: pruning is stopped then. */
export async function* measureHistory(executables: readonly string[], terabytes: number, pruneSeconds: number): AsyncGenerator<Row> {
  await using s3 = new FakeS3();
  const store = toUrl(s3.endpoint, "weir");
  await createCluster(store);
  const past = await Past.add(s3, { prefix: "weir", topic: TOPIC, terabytes, hasDirectories: true });
  const counts = { asked: 0, pages: 0, bytes: 0 };
  let isTargetWhole = false;
  s3.intercept = (request) => {
    s3.requests.length = 0;
    const found = past.find(request.key);
    if (found === undefined) return undefined;
    if (request.method === "PUT") return new Response(null);
    const [isPage, range] = [isPageKey(request.key), request.headers.get("range")];
    if (range === "bytes=0-0") {
      counts.asked += 1;
      const isMissing = isPage ? found.partition < OPEN_PARTITIONS : counts.asked % MISSING_EVERY === 0;
      if (isMissing && !isTargetWhole) return refusal(404, "NoSuchKey");
      return new Response(Uint8Array.of(0), { status: 206, headers: { "content-range": `bytes 0-0/${found.sizeBytes}` } });
    }
    const [start = 0, last = -1] = range?.match(/\d+/g)?.map(Number) ?? [];
    counts.pages += Number(isPage);
    counts.bytes += last + 1 - start;
    return past.answer(request);
  };
  const measure = async (name: string, command: readonly string[], into: string | undefined, isEnough?: () => boolean): Promise<Row> => {
    Object.assign(counts, { asked: 0, pages: 0, bytes: 0 });
    isTargetWhole = name === "prune";
    const { seconds, peakMB, isStopped } = await runCommand(command, into, isEnough);
    const read = `${Math.floor(counts.bytes / OBJECT_BYTES)} of ${past.objectCount} objects, ${counts.pages} of ${past.pageCount} pages`;
    const row = `${name}, ${terabytes} TB${isStopped ? ", stopped" : ""}`;
    return { row, s: seconds.toFixed(1), "peak MB": peakMB, read, "looked up": counts.asked };
  };
  const hasReadEnough = () => counts.bytes >= READ_OBJECTS * OBJECT_BYTES;
  for (const [index, executable] of executables.entries()) {
    const backup = toUrl(s3.endpoint, `backup-${index}`);
    yield await measure("create", [executable, "backup", "create", backup], store);
    yield await measure("verify", [executable, "backup", "verify", backup], undefined, hasReadEnough);
    const target = toUrl(s3.endpoint, `restored-${index}`);
    yield await measure("restore", [executable, "restore", "--from", backup, "--accept-data-loss"], target, hasReadEnough);
    const endMs = performance.now() + 1000 * pruneSeconds;
    yield await measure("prune", [executable, "backup", "create", backup, "--keep", "1s"], store, () => performance.now() > endMs);
  }
}
