/**
 * `fake-s3.ts` in a process of its own, with the latency of a model of `s3-latency.ts`. It checks no signatures, and has one bucket.
 *
 *   bun test/support/slow-bucket.ts fast|cluster|standard|instant [HOST] [PORT]
 *
 * It prints its endpoint. GET /?counts gives the number of requests by method. With TEST_BUCKET_TLS, a certificate and its key as JSON, it has TLS.
 * With TEST_BUCKET_FORGETS, a large object becomes empty after a second.
 */
import { FakeS3 } from "./fake-s3.ts";
import { LineProgram } from "./line-program.ts";
import { delayByModel, LATENCY_MODELS } from "./s3-latency.ts";

export type BucketSpeed = keyof typeof LATENCY_MODELS | "instant";

export interface SlowBucket extends AsyncDisposable {
  readonly endpoint: string;
  /** A value for `object.store` or `zone.buckets`. */
  urlOf(prefix: string): string;
  readCounts(): Promise<Readonly<Record<string, number>>>;
}

export interface BucketPlace {
  /** Put before its command. */
  readonly wrapper?: readonly string[];
  readonly tls?: { readonly cert: string; readonly key: string } | undefined;
  /** For a side that nobody reads. A process that grows to hold it stalls in page faults, which no real bucket does. */
  readonly forgets?: boolean;
}

const FORGOTTEN = { fromBytes: 32 * 1024, afterMs: 1_000 };
/** Freed memory stays with the process. */
const FORGETTING = ["env", "TEST_BUCKET_FORGETS=1", "MIMALLOC_PURGE_DELAY=-1"];

export async function startSlowBucket(speed: BucketSpeed, { wrapper = [], tls, forgets }: BucketPlace = {}): Promise<SlowBucket> {
  const printed = Promise.withResolvers<string>();
  const secure = tls === undefined ? [] : ["env", `TEST_BUCKET_TLS=${JSON.stringify(tls)}`];
  const program = new LineProgram(
    [...wrapper, ...secure, ...(forgets ? FORGETTING : []), process.execPath, import.meta.path, speed],
    printed.resolve,
  );
  void program.exited.then((code) => printed.reject(new Error(`the bucket exited with ${code}: ${program.errors}`)));
  const endpoint = await printed.promise;
  return {
    endpoint,
    urlOf: (prefix) => `s3://bucket/${prefix}?region=us-east-1&endpoint=${endpoint}&pathStyle=true`,
    readCounts: async () => (await (await fetch(`${endpoint}/?counts`)).json()) as Record<string, number>,
    [Symbol.asyncDispose]: () => program.kill(),
  };
}

if (import.meta.main) {
  const [speed = "", hostname = "127.0.0.1", port = "0"] = process.argv.slice(2);
  if (speed !== "fast" && speed !== "cluster" && speed !== "standard" && speed !== "instant")
    throw new Error("the speed is fast, cluster, standard or instant");
  const tls = process.env.TEST_BUCKET_TLS;
  const counts: Record<string, number> = {};
  const s3 = new FakeS3(tls === undefined ? undefined : JSON.parse(tls), { hostname, port: Number(port), latencyMs: 0 });
  if (speed !== "instant") s3.delayMs = delayByModel(s3.objects, LATENCY_MODELS[speed]);
  const forget = (key: string): unknown => s3.objects.has(key) && s3.objects.set(key, new Uint8Array());
  s3.intercept = ({ method, key, query, body }) => {
    if (process.env.TEST_BUCKET_FORGETS !== undefined && body.length >= FORGOTTEN.fromBytes) setTimeout(forget, FORGOTTEN.afterMs, key);
    // The list of requests would keep every deleted object in memory.
    s3.requests.length = 0;
    if (query.has("counts")) return Response.json(counts);
    counts[method] = (counts[method] ?? 0) + 1;
    return undefined;
  };
  console.log(s3.endpoint);
}
