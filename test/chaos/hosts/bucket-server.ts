/**
 * The program behind `bucket.ts`.
 *
 *   bun bucket-server.ts HOST PORT SPEED CONTROL_SOCKET [IDENTITY]
 *
 * SPEED is a `BucketSpeed` as JSON. With IDENTITY, a certificate and its key as JSON, it serves HTTPS.
 */
import type { Past } from "../../bench/long-history/past.ts";
import { FakeS3, refusal, type SeenRequest } from "../../support/fake-s3.ts";
import { countBytes, delayByModel, LATENCY_MODELS } from "../../support/s3-latency.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { BucketSpeed } from "./bucket.ts";

const [hostname = "", port, speedText = "", socketPath = "", identity] = process.argv.slice(2);
const speed = JSON.parse(speedText) as BucketSpeed;

const random = new SeededRandom(1);
const counts: Record<string, number> = {};
const bytes: Record<string, number> = {};
let past: Past | undefined;
let refusedPrefix: string | undefined;
let refusedShare = 0;
let delay: { readonly ms: number; readonly walOf: string | null } = { ms: 0, walOf: null };

function classify({ method, key, query, body }: SeenRequest): { readonly verb: string; readonly key: string } {
  if (query.has("list-type")) return { verb: "LIST", key: query.get("prefix") ?? "" };
  if (query.has("delete")) return { verb: "DELETE", key: /<Key>([^<]*)/.exec(Buffer.from(body).toString())?.[1] ?? "" };
  return { verb: method, key };
}

const s3 = new FakeS3(identity && JSON.parse(identity), {
  hostname,
  port: Number(port),
  latencyMs: typeof speed === "string" ? 0 : speed.getMs,
});
s3.intercept = (request) => {
  // The list of requests would keep every deleted object in memory.
  s3.requests.length = 0;
  const { verb, key } = classify(request);
  // A key is PREFIX/CLUSTER_ID/FOLDER/...
  const kind = `${verb} ${key.split("/")[2] ?? "other"}`;
  counts[kind] = (counts[kind] ?? 0) + 1;
  bytes[kind] = (bytes[kind] ?? 0) + countBytes(s3.objects, request);
  if (random.nextFloat() < refusedShare) return refusal(503, "SlowDown");
  return refusedPrefix !== undefined && key.startsWith(refusedPrefix) ? refusal(503, "ServiceUnavailable") : past?.answer(request);
};
const getUsualMs =
  typeof speed === "string"
    ? delayByModel(s3.objects, LATENCY_MODELS[speed])
    : ({ method }: SeenRequest) => (method === "PUT" ? speed.putMs - speed.getMs : 0);
s3.delayMs = (request) => getUsualMs(request) + getAddedMs(request);

function getAddedMs({ key, headers }: SeenRequest): number {
  if (delay.walOf === null) return delay.ms;
  // A broker's access key is the name of its host.
  return key.split("/")[2] === "wal" && headers.get("authorization")?.includes(`Credential=${delay.walOf}/`) ? delay.ms : 0;
}

Bun.serve({
  unix: socketPath,
  routes: {
    "/counts": () => Response.json(counts),
    "/bytes": () => Response.json(bytes),
    "/sizes": () => Response.json(Object.fromEntries([...s3.objects].map(([key, bytes]) => [key, bytes.length]))),
    "/delay": (request) => {
      const query = new URL(request.url).searchParams;
      delay = { ms: Number(query.get("ms")), walOf: query.get("wal-of") };
      return Response.json({});
    },
    "/past": async (request, server) => {
      server.timeout(request, 0);
      const { prefix = "", topic = "", terabytes } = Object.fromEntries(new URL(request.url).searchParams);
      const { Past } = await import("../../bench/long-history/past.ts");
      past = await Past.add(s3, { prefix, topic, terabytes: Number(terabytes) });
      return Response.json({});
    },
    "/refuse-share": (request) => {
      refusedShare = Number(new URL(request.url).searchParams.get("share"));
      return Response.json({});
    },
    "/refuse": (request) => {
      refusedPrefix = new URL(request.url).searchParams.get("prefix") ?? undefined;
      return Response.json({});
    },
  },
});
console.log("ready");
