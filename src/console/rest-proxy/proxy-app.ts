/**
 * Implements the produce routes of Confluent's REST Proxy, following its public API reference. The routes are at the root of
 * `http.listener`, because many clients accept only a host and a port. `isForRestProxy` tells them from the console's pages.
 *
 * Requests above the concurrency limit wait in a queue, as at the schema registry, because many producers may share one principal.
 */
import { type Context, Hono } from "hono";
import { hostOf } from "../../base/ip-address.ts";
import { LinkedController } from "../../base/waits/linked-controller.ts";
import { ForeignPages } from "../access/foreign-pages.ts";
import { getRecordsBodyBytes } from "../access/http-memory.ts";
import { type LoginParts, Logins } from "../access/logins.ts";
import { answerRefusal, protect, toProxyType } from "../access/refusal.ts";
import { readBody } from "../access/request-body.ts";
import type { StopGate } from "../access/stop-gate.ts";
import { UserLimiter } from "../access/user-limiter.ts";
import { RecordLimits, throttled } from "../api/records/record-limits.ts";
import type { ConsoleServices } from "../console-services.ts";
import type { HttpCaller } from "../http-authenticator.ts";
import type { HttpHandler } from "../http-listener.ts";
import { UserClients } from "../users/user-clients.ts";
import { UserFacts } from "../users/user-facts.ts";
import { addMetadataRoutes, type ProxyEnv, V3_ROOTS } from "./metadata-routes.ts";
import { produceStream, type StreamBounds } from "./produce-stream.ts";
import { produceV2 } from "./produce-v2.ts";
import { produceBatch, produceV3 } from "./produce-v3.ts";
import type { ProxyCall } from "./proxy-call.ts";
import { ProxyCodes, ProxyError, toProxyError } from "./proxy-errors.ts";
import { refuseStoredMode } from "./stored-mode.ts";
import { readTopicName } from "./topic-names.ts";

const MAX_QUEUE_WAIT_MS = 9000;
const REQUEST_ENDED = new DOMException("the request has ended", "AbortError");
const NO_CONSUMERS =
  "Weir does not offer the consumer routes of the REST Proxy: use a Kafka client, or GET /api/v1/topics/TOPIC/records with its cursor";
const NO_ROUTE =
  "Weir serves only the REST Proxy's routes that produce, and those that list clusters, topics and partitions: /api/v1 has the rest";

/**
 * The functions with which a REST Proxy route reads its request body, within the limits on concurrent requests, streams and memory.
 * Everything that they reserve is released when the response ends.
 */
interface Admission {
  /** Reads the whole body, and then waits in the queue until the request may run. */
  readBody(): Promise<Buffer>;
  openStream(): StreamBounds;
}

type Env = ProxyEnv & { readonly Bindings: Admission };

export function makeProxyApp(services: ConsoleServices, parts: LoginParts, stopGate: StopGate): HttpHandler {
  const { config, clock } = services;
  const logins = new Logins(services, parts);
  const foreignPages = new ForeignPages(config, parts.listener, "the REST Proxy API");
  const userClients = new UserClients({ ...services, nodeId: config.nodeId });
  const limits = new RecordLimits(clock);
  const facts = new UserFacts(services);
  const maxBytes = getRecordsBodyBytes(config);
  const open = new UserLimiter("open requests to the REST Proxy API", { each: 2048, all: 4096 });
  const running = new UserLimiter("running requests to the REST Proxy API", { each: 128, all: 512 });
  const streams = new UserLimiter("produce streams", { each: 128, all: 256 });
  const routes = makeRoutes(services);

  async function respond(request: Request, caller: HttpCaller): Promise<Response> {
    const user = await logins.identify(request, caller);
    if (!user.isValid()) throw logins.askForLogin(request, "the REST Proxy API needs");
    const who = user.by === "nothing" ? hostOf(user.remoteAddress) : user.principal;
    if (request.method === "POST") refuseStoredMode(services.metadata.image);
    const places = [open.take(who)];
    const ended = new LinkedController(request.signal);
    const borrowed = userClients.borrowClient(user, ended.signal, request.method === "POST");
    const onEnd = (): void => {
      // A reason saves the runtime from making an exception.
      ended.abort(REQUEST_ENDED);
      for (const giveBack of places.splice(0)) giveBack();
    };
    const takeTurn = async (): Promise<void> => void places.push(await running.wait(who, clock, MAX_QUEUE_WAIT_MS));
    let isStream = false;
    const call: ProxyCall & Admission = {
      services,
      limits,
      user,
      facts,
      kafka: borrowed.kafka,
      async readBody() {
        const body = (await readBody(request, { clock, maxBytes, memory: user.memory })) ?? new Uint8Array();
        await takeTurn();
        const throttleMs = limits.getThrottleMs(user.principal);
        if (throttleMs > 0) throw throttled(throttleMs);
        return Buffer.from(body.buffer, body.byteOffset, body.length);
      },
      openStream() {
        places.push(streams.take(who));
        // A stopping broker waits for the stream, so that records that are already being written get their delivery reports.
        places.push(stopGate.hold());
        isStream = true;
        ended.signal.addEventListener("abort", onEnd);
        if (ended.signal.aborted) onEnd();
        return { maxRecordBytes: maxBytes, signal: new LinkedController(stopGate.closed, ended.signal).signal, onEnd };
      },
    };
    try {
      if (request.method !== "POST") await takeTurn();
      return await routes.fetch(request, call);
    } finally {
      // A stream keeps its client until it ends, which closes the client.
      if (!isStream) borrowed[Symbol.dispose]();
      if (!isStream) onEnd();
    }
  }

  return async (request, caller) => {
    const refusal = foreignPages.check(request);
    if (refusal !== undefined) return answerRefusal(request, refusal);
    const response = await respond(request, caller).catch((error: unknown) => toResponse(error, services));
    response.headers.set("content-type", toProxyType(request));
    return protect(response);
  };
}

function toResponse(thrown: unknown, services: ConsoleServices): Response {
  const error = toProxyError(thrown, services);
  return Response.json(error.toJSON(), { status: error.status, headers: error.headers });
}

function readContentType({ req }: Context): string {
  if ((req.header("content-encoding") ?? "identity") !== "identity")
    throw new ProxyError(ProxyCodes.UNSUPPORTED_TYPE, "a body with a Content-Encoding is not accepted");
  return req.header("content-type")?.split(";")[0]?.trim().toLowerCase() ?? "";
}

export function makeRoutes(services: ConsoleServices): Hono<Env> {
  const app = new Hono<Env>({ strict: false });
  app.onError((error) => toResponse(error, services));
  addMetadataRoutes(app as unknown as Hono<ProxyEnv>);
  for (const path of ["/topics/:topic", "/topics/:topic/partitions/:partition{\\d+}"]) {
    app.post(path, async (context) => {
      const { topic, partition } = context.req.param() as { topic: string; partition?: string };
      const request = {
        ...readTopicName(context.env, topic),
        partition: partition === undefined ? undefined : Number(partition),
        contentType: readContentType(context),
      };
      return produceV2(context.env, { ...request, body: await context.env.readBody() });
    });
  }
  for (const root of V3_ROOTS) {
    app.post(`${root}/clusters/:clusterId/topics/:topic/:route`, async (context) => {
      const { env, req } = context;
      const { route, clusterId, topic } = req.param();
      if (route !== "records" && route !== "records:batch") throw new ProxyError(404, NO_ROUTE);
      if (readContentType(context) !== "application/json")
        throw new ProxyError(ProxyCodes.UNSUPPORTED_TYPE, "the Content-Type must be application/json");
      const target = { clusterId, ...readTopicName(env, topic) };
      if (route === "records:batch") return produceBatch(env, target, await env.readBody());
      if (req.header("content-length") !== undefined || req.raw.body === null) return produceV3(env, target, await env.readBody());
      return produceStream(env, target, req.raw.body, env.openStream());
    });
  }
  for (const path of ["/consumers/*", "/topics/:topic/partitions/:partition/messages"])
    app.all(path, () => Promise.reject(new ProxyError(501, NO_CONSUMERS)));
  app.all("*", () => Promise.reject(new ProxyError(404, NO_ROUTE)));
  return app;
}
