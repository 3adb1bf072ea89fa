/** Connections that open and close, and requests whose clients leave before the response has ended. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { ClientConnection } from "../../../src/client/client-connection.ts";
import type { Caller, Fields, HttpOptions } from "./caller.ts";
import { connectRelayed, insist } from "./furnish.ts";
import { V3_RECORD } from "./http-scenes.ts";
import { findId, own } from "./kafka-scenes.ts";
import { type Scenes, serial } from "./scene.ts";
import { HOST } from "./stage.ts";

const RECORDS = "/api/v1/topics/:topic/records";
/** No run lasts this long, so what a wait keeps until its end counts as a leak. */
const FOR_EVER_MS = 3_600_000;
const NEVER_MET = { maxWaitMs: FOR_EVER_MS, minBytes: 1 };

/** The client leaves at different moments of the broker's work. */
const linger = (turn: number): Promise<void> => Bun.sleep(20 * (turn % 4));

async function open({ stage }: Caller, port: number, isTls: boolean): Promise<Socket> {
  const socket = isTls ? connectTls({ host: HOST, port, ca: stage.authority.cert }) : connect({ host: HOST, port });
  await once(socket, isTls ? "secureConnect" : "connect");
  return socket.on("error", () => {});
}

/** Sends a request on a connection of its own. The caller gives the headers that say how long the body is. */
async function begin(caller: Caller, route: string, fields: Fields, options: HttpOptions = {}): Promise<Socket> {
  const { method, path, body, headers } = caller.describe(route, fields, options);
  const socket = await open(caller, caller.broker.httpPort, caller.broker.isHttps);
  const lines = Object.entries({ host: HOST, ...headers }).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.write(`${method} ${path} HTTP/1.1\r\n${lines.join("")}\r\n${body ?? ""}`);
  return socket;
}

async function leaveAfter(beginning: Promise<Socket>, expected: RegExp): Promise<void> {
  let text = "";
  // The end of the loop closes the connection.
  for await (const chunk of await beginning) {
    text += chunk;
    if (!text.startsWith("HTTP/1.1 200")) break;
    if (expected.test(text)) return;
  }
  throw new Error(`the response lacks ${expected}: ${text.slice(0, 1000)}`);
}

async function leaveUnanswered(beginning: Promise<Socket>, turn: number): Promise<void> {
  const socket = await beginning;
  await linger(turn);
  const early = socket.read();
  socket.destroy();
  if (early !== null) throw new Error(`a request that must wait has got ${early}`);
}

async function abandon(connection: ClientConnection, request: Promise<unknown>, turn: number): Promise<void> {
  const outcome = request.then(
    () => "a response",
    (error) => error.code ?? `${error}`,
  );
  await linger(turn + 1);
  connection.close();
  if (!/^broker-|^connection-/.test(await outcome)) throw new Error(`a request that must wait has got ${await outcome}`);
}

async function abandonFetch(caller: Caller, topic: string, connection: ClientConnection, turn: number): Promise<void> {
  const partitions = [
    { partition: 0, currentLeaderEpoch: -1, fetchOffset: 0n, lastFetchedEpoch: -1, logStartOffset: -1n, partitionMaxBytes: 1000 },
  ];
  await abandon(
    connection,
    caller.kafka("Fetch", { ...NEVER_MET, sessionEpoch: -1, topics: [{ topic, partitions }] }, connection, 11),
    turn,
  );
}

export const ABANDONED_SCENES: Scenes = {
  async "connections close before their first request"(caller) {
    const { kafkaPort, tlsPort, httpPort, isHttps } = caller.broker;
    const halves: [port: number, isTls: boolean, bytes: string][] = [
      [kafkaPort, false, ""],
      [kafkaPort, false, "\0\0\0\x40half a frame"],
      [tlsPort, false, "\x16\x03\x01"],
      [tlsPort, true, ""],
      [httpPort, false, ""],
      [httpPort, isHttps, "GET /healthz HT"],
    ];
    for (const [port, isTls, bytes] of halves) await once((await open(caller, port, isTls)).resume().end(bytes), "close");
  },
  async "a client logs in over TLS and leaves"(caller) {
    const tls = { ca: caller.stage.authority.cert, verify: "chain" } as const;
    using connection = await caller.connect({ host: HOST, port: caller.broker.tlsPort }, { tls });
    await caller.kafka("Metadata", {}, connection);
  },
  "an HTTP connection serves one request": (caller) => leaveAfter(begin(caller, "GET /healthz", {}), /ok\n/),
  "a Fetch is abandoned": async (caller, _, turn) => abandonFetch(caller, own(caller, "quiet"), await caller.connect(), turn),
  "a relayed Fetch is abandoned": async (caller, _, turn) =>
    abandonFetch(caller, `distant${3 - caller.broker.nodeId}`, await connectRelayed(caller), turn),
  async "a ShareFetch is abandoned"(caller, memberId, turn) {
    const [connection, topicId] = [await caller.connect(), await findId(caller, own(caller, "quiet"))];
    const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }];
    await abandon(
      connection,
      caller.kafka("ShareFetch", { ...NEVER_MET, groupId: own(caller, "idle"), memberId, topics }, connection),
      turn,
    );
  },
  "a poll for records is abandoned": (caller, _, turn) =>
    leaveUnanswered(begin(caller, `GET ${RECORDS}`, { topic: "spread", from: "end", waitMs: 30_000 }), turn),
  "a stream of records is abandoned": (caller) =>
    leaveAfter(begin(caller, `GET ${RECORDS}`, { last: 1 }, { headers: { accept: "text/event-stream" } }), /^data:/m),
  "a stream of figures is abandoned": (caller) => leaveAfter(begin(caller, "GET /api/v1/events", {}), /^data:/m),
  "the head of a stream is requested": (caller) => caller.http(`HEAD ${RECORDS}`, {}, { headers: { accept: "text/event-stream" } }),
  "an export is abandoned": serial((caller) =>
    // A user may have only four exports, and the broker notices a little later that a client has left.
    insist(() => leaveAfter(begin(caller, "GET /api/v1/topics/:topic/export", { topic: "bulk" }), /\r\n\r\n/)),
  ),
  "a produce stream of the REST Proxy is abandoned"(caller) {
    const record = JSON.stringify(V3_RECORD);
    const options = { body: `${record.length.toString(16)}\r\n${record}\r\n`, headers: { "transfer-encoding": "chunked" } };
    const fields = { topic: own(caller, "written"), route: "records" };
    return leaveAfter(begin(caller, "POST /v3/clusters/:clusterId/topics/:topic/:route", fields, options), /"error_code":200/);
  },
  async "the body of a request breaks off"(caller, _, turn) {
    const half = { body: "{", headers: { "content-length": "100" } };
    const routes = [`POST ${RECORDS}`, "POST /topics/:topic", "POST /registry/subjects/:subject", "POST /iceberg/v1/oauth/tokens"];
    await Promise.all(routes.map((route) => leaveUnanswered(begin(caller, route, {}, half), turn)));
  },
  async "reads are abandoned while the broker works on them"(caller, _, turn) {
    const routes = ["/metrics", "/api/v1/groups", "/api/v1/cluster", RECORDS, "/topics", "/registry/subjects", "/iceberg/v1/namespaces"];
    for (const route of routes) {
      const socket = await begin(caller, `GET ${route}`, {});
      await Bun.sleep(turn % 4);
      socket.destroy();
    }
  },
  "a profile is abandoned": {
    isSerial: true,
    async run(caller, _, turn) {
      // The broker rejects a profile until it has noticed that the last client has left.
      await insist(async () => {
        const connection = await caller.connect();
        await abandon(connection, caller.own("PROFILE_SERVICE", { seconds: 60 }, connection), turn);
      });
      caller.count("PROFILE_SERVICE");
    },
  },
};
