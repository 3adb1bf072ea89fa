/** Which requests of a store leave through a job, and what a call promises while the job has not answered. */
import { afterEach, beforeEach, describe, expect, spyOn, test } from "bun:test";
import type { JobKind, JobSteps, Jobs, RunningJob } from "../../../../src/base/jobs.ts";
import type { LocalJob } from "../../../../src/base/work/local-job.ts";
import { StoreWork } from "../../../../src/cluster/fitness/store-work.ts";
import { Bandwidth } from "../../../../src/flow/network/bandwidth.ts";
import { DATA_PREFIX } from "../../../../src/metadata/log/keys.ts";
import { BULK_BYTES } from "../../../../src/objectstore/http/bulk-requests.ts";
import { S3Store, type S3StoreOptions } from "../../../../src/objectstore/s3/s3-store.ts";
import { FakeS3 } from "../../../support/fake-s3.ts";
import { startJobThread } from "../../../support/job-thread.ts";
import { setVariables } from "../../../support/variables.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

const LARGE = new Uint8Array(BULK_BYTES + 1);
new SeededRandom(1).fillBytes(LARGE);
const WHOLE = { start: 0, end: LARGE.length };

/** The real job thread, which may be late: it then begins a request after `release`, and has not heard of its abort. */
class LateJobs implements Pick<Jobs, "start"> {
  readonly ordered = Promise.withResolvers<void>();
  sends = 0;
  #gate: PromiseWithResolvers<void> | undefined;

  hold(): void {
    this.#gate = Promise.withResolvers();
  }

  release(): void {
    this.#gate?.resolve();
  }

  start<Input, Job extends JobSteps>(kind: JobKind<Input, Job, never>, input: Input): RunningJob<Job> {
    const job = startJobThread().start(kind, input) as Pick<LocalJob, "step" | "close">;
    const step = async (name: string, stepInput: unknown, signal: AbortSignal) => {
      if (name !== "send") return job.step(name, stepInput, signal);
      this.sends += 1;
      if (this.#gate === undefined) return job.step(name, stepInput, signal);
      this.ordered.resolve();
      await this.#gate.promise;
      await job.step(name, stepInput, new AbortController().signal);
      throw signal.reason;
    };
    return { step, close: () => job.close() } as RunningJob<Job>;
  }
}

let clock: ManualClock;
let s3: FakeS3;
let jobs: LateJobs;
let stores: S3Store[];

beforeEach(() => {
  [clock, s3, jobs, stores] = [new ManualClock(), new FakeS3(), new LateJobs(), []];
});
afterEach(async () => {
  for (const store of stores) await store.close();
  await s3[Symbol.asyncDispose]();
});

function watch<Value>(call: Promise<Value>) {
  const watched = { isSettled: false, outcome: call.catch((error) => error) };
  void watched.outcome.then(() => Object.assign(watched, { isSettled: true }));
  return watched;
}

describe.each([
  ["without the SDK", true],
  ["through the SDK", false],
])("%s", (_, isDirect) => {
  function open(options: Partial<S3StoreOptions> = {}): S3Store {
    const place = { bucket: "bucket", prefix: "", region: "us-east-1", endpoint: s3.endpoint, pathStyle: true };
    const credentials = { accessKeyId: "a", secretAccessKey: "b" };
    stores.push(new S3Store({ ...place, credentials, clock, crc32c: tableCrc32c, isDirect, transferJobs: jobs, ...options }));
    return stores.at(-1)!;
  }

  test("the event loop neither sends nor sums a large object or a range", async () => {
    let summedBytes = 0;
    const crc32c: typeof tableCrc32c = (bytes, start, end, ...rest) => {
      summedBytes += end - start;
      return tableCrc32c(bytes, start, end, ...rest);
    };
    const store = open({ crc32c });
    using fetches = spyOn(globalThis, "fetch");
    using connections = spyOn(Bun, "connect");
    expect(await store.createOnce("a", LARGE)).toEqual({ outcome: "created" });
    const into = new Uint8Array(LARGE.length);
    expect((await store.get("a", WHOLE, { into }))?.buffer).toBe(into.buffer);
    expect(await store.getTail("a", 10)).toMatchObject({ bytes: LARGE.subarray(-10), sizeBytes: LARGE.length });
    expect(into).toEqual(LARGE);
    expect([jobs.sends, summedBytes, fetches.mock.calls.length + connections.mock.calls.length]).toEqual([3, 0, 0]);
    await store.createOnce("b", Uint8Array.of(1));
    expect([jobs.sends, summedBytes, fetches.mock.calls.length + connections.mock.calls.length]).toEqual([3, 1, 1]);
  });

  test("a read that was given up ends only when the job has stopped writing to its memory", async () => {
    s3.objects.set("a", LARGE);
    jobs.hold();
    const [abort, into] = [new AbortController(), new Uint8Array(LARGE.length)];
    const read = watch(open().get("a", WHOLE, { into, signal: abort.signal }));
    await jobs.ordered.promise;
    abort.abort();
    await clock.advance(60_000);
    expect(read.isSettled).toBe(false);
    jobs.release();
    expect(await read.outcome).toBeInstanceOf(Error);
    expect(into).toEqual(LARGE);
  });

  test("a write that is past its deadline ends only when it can leave no more, and its outcome is unknown", async () => {
    jobs.hold();
    const write = watch(open().createOnce("a", LARGE, { deadlineMs: 1_000 }));
    await jobs.ordered.promise;
    await clock.advance(60_000);
    expect({ isSettled: write.isSettled, isStored: s3.objects.has("a") }).toEqual({ isSettled: false, isStored: false });
    jobs.release();
    expect(await write.outcome).toMatchObject({ code: "store-outcome-unknown" });
    expect(s3.objects.get("a")).toEqual(LARGE);
  });

  test("an upload that the job thread does not answer counts as stalled", async () => {
    jobs.hold();
    const work = new StoreWork({ clock, bandwidth: new Bandwidth(clock) });
    const write = watch(work.watch(open()).createOnce(`cluster/${DATA_PREFIX}a`, LARGE));
    await jobs.ordered.promise;
    await clock.advance(120_000);
    expect(work.findStall("uploads")?.forMs).toBeGreaterThan(100_000);
    jobs.release();
    await write.outcome;
  });

  test("both threads use credentials that were asked for once, and renewed once", async () => {
    const signers = (): string[] => s3.requests.splice(0).map(({ headers }) => /Credential=(\w+)/.exec(headers.get("authorization")!)![1]!);
    let asked = 0;
    using source = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: () => {
        const Expiration = new Date(clock.wallMs() + 3_600_000).toISOString();
        return Response.json({ AccessKeyId: `key${++asked}`, SecretAccessKey: "b", Token: "t", Expiration });
      },
    });
    using _variables = setVariables({
      AWS_CONTAINER_CREDENTIALS_FULL_URI: source.url.href,
      AWS_EC2_METADATA_DISABLED: "true",
      AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
      AWS_CONFIG_FILE: "/dev/null",
      AWS_ACCESS_KEY_ID: "",
    });
    const store = open({ credentials: undefined });
    const writeBoth = (name: string) => Promise.all([store.createOnce(`${name}-large`, LARGE), store.createOnce(name, Uint8Array.of(1))]);
    await writeBoth("a");
    expect(signers()).toEqual(["key1", "key1"]);
    await clock.advance(7_200_000);
    await writeBoth("b");
    expect({ signers: signers(), asked, sends: jobs.sends }).toEqual({ signers: ["key2", "key2"], asked: 2, sends: 2 });
  });

  test("the metadata log, parcels and a WAL's side wait for no job", async () => {
    jobs.hold();
    const [store, side] = [open(), open({ isForSides: true })];
    const upload = watch(store.createOnce("object", LARGE));
    await jobs.ordered.promise;
    expect(await store.createOnce("slot", Uint8Array.of(1))).toEqual({ outcome: "created" });
    expect(await store.get("slot")).toEqual(Uint8Array.of(1));
    expect(await store.createOnce("parcel", LARGE, { isAwaited: true })).toEqual({ outcome: "created" });
    expect(await store.get("parcel", WHOLE, { isAwaited: true })).toEqual(LARGE);
    expect(await side.createOnce("wal", LARGE)).toEqual({ outcome: "created" });
    expect(await side.get("wal", WHOLE)).toEqual(LARGE);
    expect(jobs.sends).toBe(1);
    jobs.release();
    await upload.outcome;
  });
});
