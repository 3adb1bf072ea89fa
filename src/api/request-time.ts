/**
 * Measures the time of request handlers for clients that have the quota `request_percentage`.
 *
 * Three things are counted: the time from a handler's call to its return, the decoding of a large request, and the building and encoding of
 * long lists (`listings/`). Other decoding and encoding, sending, and whatever else a handler does after it has waited are not counted. So
 * the measure is approximate. A quota of 100 means about the whole event loop, whereas in Kafka it means one of many threads.
 *
 * SASL requests are not counted, as in Kafka.
 */
import type { Clock } from "../base/clock.ts";
import { saslAuthenticateApi } from "../protocol/messages/sasl-authenticate.ts";
import { saslHandshakeApi } from "../protocol/messages/sasl-handshake.ts";
import type { Quotas } from "../security/quotas.ts";
import { type ApiHandler, factsOf, type PipelinedHandler, type RequestContext, type SerialHandler } from "./handler.ts";

const EXEMPT: readonly number[] = [saslHandshakeApi.key, saslAuthenticateApi.key];

interface Timing {
  readonly quotas: Quotas;
  readonly clock: Clock;
}

export function timeHandlers(timing: Timing, handlers: readonly ApiHandler[]): readonly ApiHandler[] {
  return handlers.map((handler) => {
    if (EXEMPT.includes(handler.api.key)) return handler;
    return handler.kind === "serial" ? timeSerial(timing, handler) : timePipelined(timing, handler);
  });
}

function timeSerial<Request, Response>(timing: Timing, handler: SerialHandler<Request, Response>): SerialHandler<Request, Response> {
  return {
    ...factsOf(handler),
    handle(request, context) {
      if (!timing.quotas.limitsRequestTime) return handler.handle(request, context);
      const { result, throttleMs } = time(timing, context, () => handler.handle(request, context));
      if (throttleMs === 0) return result;
      return result instanceof Promise ? result.then((response) => tell(response, throttleMs)) : tell(result, throttleMs);
    },
  };
}

function timePipelined<Request, Response>(
  timing: Timing,
  handler: PipelinedHandler<Request, Response>,
): PipelinedHandler<Request, Response> {
  const { api, minVersion, maxVersion, isFrameFreeAfterAnswer = false } = handler;
  const beginTimed: typeof handler.begin = (request, context) => {
    const { result, throttleMs } = time(timing, context, () => handler.begin(request, context));
    if (throttleMs === 0) return result;
    return { admitted: result.admitted, answer: result.answer.then((response) => tell(response, throttleMs)) };
  };
  return {
    kind: "pipelined",
    api,
    minVersion,
    maxVersion,
    isFrameFreeAfterAnswer,
    begin: (request, context) => (timing.quotas.limitsRequestTime ? beginTimed(request, context) : handler.begin(request, context)),
  };
}

function time<Result>({ clock, quotas }: Timing, context: RequestContext, run: () => Result): { result: Result; throttleMs: number } {
  const startedMs = clock.monotonicMs() - (context.splitMs ?? 0);
  const result = run();
  context.splitMs = 0;
  context.quotas = quotas;
  return { result, throttleMs: quotas.countRequestTime(context, clock.monotonicMs() - startedMs) };
}

/** Sets the response's throttle time to `throttleMs`, unless it already has a longer one. */
function tell<Response>(response: Response, throttleMs: number): Response {
  const told = response as { throttleTimeMs?: number } | undefined;
  if (told?.throttleTimeMs !== undefined) told.throttleTimeMs = Math.max(told.throttleTimeMs, throttleMs);
  return response;
}
