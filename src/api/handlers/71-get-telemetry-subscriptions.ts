/**
 * GetTelemetrySubscriptions (key 71), version 0 (KIP-714): a client asks which metrics it should push, and how often. Served only with
 * `client.metrics.enable`, because Java clients push to every broker that advertises it.
 */
import { randomUuid } from "../../base/random.ts";
import { Codec } from "../../protocol/compression.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type GetTelemetrySubscriptionsRequest,
  type GetTelemetrySubscriptionsResponse,
  getTelemetrySubscriptionsApi,
  newGetTelemetrySubscriptionsResponse,
} from "../../protocol/messages/get-telemetry-subscriptions.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import type { ClientMetrics } from "../../telemetry/clients/client-metrics.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "random">;

/** The compression codecs that the broker accepts for pushed client metrics. A client uses the first one that it supports. */
const ACCEPTED_CODECS = [Codec.zstd, Codec.lz4, Codec.gzip, Codec.snappy];

export class GetTelemetrySubscriptionsHandler extends BaseHandler<
  Services,
  GetTelemetrySubscriptionsRequest,
  GetTelemetrySubscriptionsResponse
> {
  readonly api = getTelemetrySubscriptionsApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;
  readonly #clientMetrics: ClientMetrics;

  constructor(services: Services, clientMetrics: ClientMetrics) {
    super(services);
    this.#clientMetrics = clientMetrics;
  }

  handle(request: GetTelemetrySubscriptionsRequest, context: RequestContext): GetTelemetrySubscriptionsResponse {
    const clientInstanceId = request.clientInstanceId === ZERO_UUID ? randomUuid(this.services.random) : request.clientInstanceId;
    const requested = this.#clientMetrics.subscribe(clientInstanceId, context);
    if (requested === undefined) return newGetTelemetrySubscriptionsResponse({ errorCode: ErrorCodes.THROTTLING_QUOTA_EXCEEDED });
    return newGetTelemetrySubscriptionsResponse({
      clientInstanceId,
      subscriptionId: requested.subscriptionId,
      acceptedCompressionTypes: ACCEPTED_CODECS,
      pushIntervalMs: requested.intervalMs,
      telemetryMaxBytes: this.#clientMetrics.maxBytes,
      deltaTemporality: true,
      requestedMetrics: [...requested.metrics],
    });
  }
}
