/** Middleware before every route of the HTTP API. It authenticates the user, and limits requests, bodies and event streams. */
import type { MiddlewareHandler } from "hono";
import { hostOf } from "../../base/ip-address.ts";
import { LinkedController } from "../../base/waits/linked-controller.ts";
import { API_PATH } from "../api/api.ts";
import type { ApiEnv } from "../api/api-router.ts";
import type { ConsoleServices } from "../console-services.ts";
import { getRecordsBodyBytes } from "./http-memory.ts";
import type { Logins } from "./logins.ts";
import { waitBeforeStep } from "./long-steps.ts";
import { readBody } from "./request-body.ts";
import { UserLimiter } from "./user-limiter.ts";
import { watchStream } from "./watched-stream.ts";

const BODY_BYTES = 1024 ** 2;
const LOGIN_BODY_BYTES = 16 * 1024;
/** The only paths that need no login. */
const SESSION_PATHS = ["/session", "/session/sso", "/session/sso/finish"].map((path) => API_PATH + path);
const RECORDS_PATH = new RegExp(`^${API_PATH}/topics/[^/]+/records$`);
/** These routes may wait long, and charge their own memory. */
const READS_OF_RECORDS = new RegExp(`^${API_PATH}/topics/[^/]+/(?:records|export)`);
const LISTED_BYTES = { topic: 500, partition: 100 };

/** Estimates the memory of a read that sorts or adds up all topics. Any read may, and it takes them from the image, not from a response. */
function estimateListing(image: ConsoleServices["metadata"]["image"]): number {
  let bytes = 0;
  for (const { partitionCount } of image.topics()) bytes += LISTED_BYTES.topic + LISTED_BYTES.partition * partitionCount;
  return bytes;
}

/**
 * Creates the middleware that authenticates and limits API requests. `closed` aborts when the broker drains or is fenced, which ends the
 * open event streams.
 */
export function admit(services: ConsoleServices, logins: Logins, closed: AbortSignal): MiddlewareHandler<ApiEnv> {
  const { config, clock } = services;
  const recordsBytes = getRecordsBodyBytes(config);
  const requests = new UserLimiter("open requests", { each: 128, all: 512 });
  const streams = new UserLimiter("event streams", { each: 32, all: 256 });
  // Requests to the login routes (/session) need no authentication. They have their own limit, so that they cannot crowd out the requests
  // of logged-in users.
  const sessionRequests = new UserLimiter("open requests to /session", { each: 32, all: 256 });

  return async (context, next) => {
    const { raw: request, path } = context.req;
    const isSession = SESSION_PATHS.includes(path);
    const { caller } = context.env;
    // A request that logs in or out ignores the Authorization header. A browser may still send an old password there, which its user once
    // entered for /metrics.
    const login = await logins.identify(request, isSession && request.method !== "GET" ? { ...caller, authorization: undefined } : caller);
    if (!isSession && !login.isValid()) throw logins.askForLogin(request);
    context.set("user", login);

    const who = login.by === "nothing" ? hostOf(login.remoteAddress) : login.principal;
    const leave = (isSession ? sessionRequests : requests).take(who);
    const isWrite = request.method === "POST" && RECORDS_PATH.test(path);
    const ended = new LinkedController(request.signal);
    try {
      const maxBytes = isSession ? LOGIN_BODY_BYTES : isWrite ? recordsBytes : BODY_BYTES;
      const body = await readBody(request, { clock, maxBytes, memory: isSession ? undefined : login.memory });
      if (request.method === "GET" && !isSession && !READS_OF_RECORDS.test(path))
        await login.memory.reserve("listing", estimateListing(services.metadata.image));
      await waitBeforeStep(clock, body?.length ?? 0);
      const { url, method, headers } = request;
      if (isWrite) context.set("recordsBody", body ?? new Uint8Array());
      else context.req.raw = new Request(url, { method, headers, body, signal: ended.signal });
      await next();
    } finally {
      leave();
    }

    const { body, headers } = context.res;
    if (body === null || headers.get("content-type")?.startsWith("text/event-stream") !== true) return;
    let giveBack = (): void => {};
    const onEnd = (): void => {
      giveBack();
      ended.abort();
    };
    // Nobody reads the body of the response to a HEAD request, so its event stream is ended at once.
    const signal = request.method === "HEAD" ? AbortSignal.abort() : new LinkedController(ended.signal, closed).signal;
    try {
      giveBack = streams.take(who);
    } catch (error) {
      onEnd();
      body.cancel().catch(() => {});
      // The response is cleared first. Otherwise the error response would inherit the headers of the event stream.
      context.res = undefined;
      throw error;
    }
    context.res = new Response(watchStream(body, { clock, signal, isValid: login.isValid, onEnd }), context.res);
  };
}
