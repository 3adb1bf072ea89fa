/** A WAL's writer on a store with `sdkOnly=true`, and the remedy that names this option. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { Bandwidth } from "../../../../src/flow/network/bandwidth.ts";
import { toS3Place } from "../../../../src/objectstore/kinds/s3-kind.ts";
import type { ObjectStore } from "../../../../src/objectstore/object-store.ts";
import { parseS3Bucket } from "../../../../src/objectstore/s3/s3-bucket.ts";
import { BucketWriter } from "../../../../src/storage/wal/sides/bucket-writer.ts";
import { SIDE_SEALED } from "../../../../src/storage/wal/sides/wal-side.ts";
import { FakeS3, isDirect, refusal, type SeenRequest } from "../../../support/fake-s3.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { onBug } from "../../support/on-bug.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

/** It applies a request only when the test lets it. */
class HoldingS3 extends FakeS3 {
  holds: Promise<void>[] = [];

  protected override async answer(request: SeenRequest): Promise<Response> {
    await this.holds.shift();
    return this.answerAsS3(request);
  }
}

let clock: ManualClock;
let s3: HoldingS3;
let store: ObjectStore;
let writer: BucketWriter;
const makeBytes = () => new Uint8Array(100_000).fill(7);

function open(sdkOnly: boolean): Promise<ObjectStore> {
  const named = parseS3Bucket(`bucket?endpoint=${s3.endpoint}&pathStyle=true&sdkOnly=${sdkOnly}`, Error, "");
  const place = toS3Place(named, { accessKeyId: "a", secretAccessKey: "b" });
  return place.open({ clock, random: new SeededRandom(1), crc32c: tableCrc32c, isForSides: true });
}

async function waitUntil(isDone: () => boolean): Promise<void> {
  while (!isDone()) await new Promise(setImmediate);
}

beforeEach(async () => {
  [clock, s3] = [new ManualClock(), new HoldingS3()];
  store = await open(true);
  const parts = { clock, random: new SeededRandom(1), logger: new RecordingLogger(), metrics: NO_METRICS, onBug };
  writer = new BucketWriter("the side", { ...parts, bandwidth: new Bandwidth(clock), store });
});
afterEach(async () => {
  await store.close();
  await s3[Symbol.asyncDispose]();
});

test("a fence stops the writer, and stays", async () => {
  s3.objects.set("a", new Uint8Array(0));
  await expect(writer.create({ key: "a", bytes: makeBytes() })).rejects.toMatchObject({ code: SIDE_SEALED });
  expect({ fence: s3.objects.get("a"), direct: s3.requests.filter(isDirect) }).toEqual({ fence: new Uint8Array(0), direct: [] });
});

test("a hedge overtakes a slow create, and the late copy has the bytes from before their memory was reused", async () => {
  const [slow, bytes] = [Promise.withResolvers<void>(), makeBytes()];
  s3.holds = [slow.promise];
  const created = writer.create({ key: "a", bytes, onUnused: () => bytes.fill(0xdb) });
  await waitUntil(() => s3.requests.length === 1);
  await clock.advance(500);
  expect(await created).toEqual({ hasLateCopies: true });
  await waitUntil(() => bytes[0] === 0xdb);
  slow.resolve();
  const sent = s3.requests.map((request) => [isDirect(request), request.headers.get("if-none-match"), request.body]);
  expect(sent).toEqual(Array(2).fill([false, "*", makeBytes()]));
});

test("a create without a response ends at its deadline, and its outcome is unknown", async () => {
  const slow = Promise.withResolvers<void>();
  s3.holds = [slow.promise];
  const failure = store.createOnce("a", makeBytes(), { deadlineMs: 1_000 }).catch((error: unknown) => error);
  await waitUntil(() => s3.requests.length === 1);
  await clock.advance(1_000);
  expect(await failure).toMatchObject({ code: "store-outcome-unknown" });
  slow.resolve();
});

test("only the failure of a direct request names the option", async () => {
  s3.intercept = () => refusal(500, "InternalError");
  const direct = await open(false);
  const calls = {
    create: direct.createOnce("a", makeBytes()),
    get: direct.get("a"),
    list: direct.list("a/"),
    "create with the option": store.createOnce("a", makeBytes()),
  };
  const advised = Object.entries(calls).map(([name, call]) => call.catch(({ remedy }) => (remedy.includes("sdkOnly=true") ? name : [])));
  expect((await Promise.all(advised)).flat()).toEqual(["create", "get"]);
  await direct.close();
});
