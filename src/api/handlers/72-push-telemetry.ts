/**
 * PushTelemetry (key 72), version 0 (KIP-714). A client pushes its metrics, which /metrics then shows. The responses were compared with
 * those of Apache Kafka 4.4. See also `71-get-telemetry-subscriptions.ts`.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newPushTelemetryResponse,
  type PushTelemetryRequest,
  type PushTelemetryResponse,
  pushTelemetryApi,
} from "../../protocol/messages/push-telemetry.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import type { ClientMetrics, PushOutcome } from "../../telemetry/clients/client-metrics.ts";
import type { RequestContext, SerialHandler } from "../handler.ts";

const ERROR_CODES: Readonly<Record<PushOutcome, number>> = {
  taken: ErrorCodes.NONE,
  "too-early": ErrorCodes.THROTTLING_QUOTA_EXCEEDED,
  terminated: ErrorCodes.INVALID_REQUEST,
  "unknown-subscription": ErrorCodes.UNKNOWN_SUBSCRIPTION_ID,
  "unknown-codec": ErrorCodes.UNSUPPORTED_COMPRESSION_TYPE,
  "too-large": ErrorCodes.TELEMETRY_TOO_LARGE,
  unreadable: ErrorCodes.INVALID_RECORD,
};

export class PushTelemetryHandler implements SerialHandler<PushTelemetryRequest, PushTelemetryResponse> {
  readonly kind = "serial";
  readonly api = pushTelemetryApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;
  readonly #clientMetrics: ClientMetrics;

  constructor(clientMetrics: ClientMetrics) {
    this.#clientMetrics = clientMetrics;
  }

  handle(request: PushTelemetryRequest, context: RequestContext): PushTelemetryResponse {
    const { clientInstanceId: instanceId, subscriptionId, terminating: isTerminating, compressionType: codec, metrics: bytes } = request;
    if (instanceId === ZERO_UUID) return newPushTelemetryResponse({ errorCode: ErrorCodes.INVALID_REQUEST });
    const outcome = this.#clientMetrics.push({ instanceId, subscriptionId, isTerminating, codec, bytes }, context);
    return newPushTelemetryResponse({ errorCode: ERROR_CODES[outcome] });
  }
}
