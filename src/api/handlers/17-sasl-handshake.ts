/**
 * SaslHandshake (key 17), versions 0 and 1.
 *
 * The client chooses its SASL mechanism. On a listener without SASL, or after authentication, the response is ILLEGAL_SASL_STATE. If the
 * handshake has version 0, the SASL messages that follow have no request header (`server/connection.ts:route`). Version 0 is served because
 * librdkafka does not authenticate with a broker that lacks it.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newSaslHandshakeResponse,
  type SaslHandshakeRequest,
  type SaslHandshakeResponse,
  saslHandshakeApi,
} from "../../protocol/messages/sasl-handshake.ts";
import type { RequestContext, SerialHandler } from "../handler.ts";

const CODES = {
  chosen: ErrorCodes.NONE,
  unsupported: ErrorCodes.UNSUPPORTED_SASL_MECHANISM,
  illegal: ErrorCodes.ILLEGAL_SASL_STATE,
} as const;

export class SaslHandshakeHandler implements SerialHandler<SaslHandshakeRequest, SaslHandshakeResponse> {
  readonly kind = "serial";
  readonly api = saslHandshakeApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;

  handle({ mechanism }: SaslHandshakeRequest, { apiVersion, connection: { login } }: RequestContext): SaslHandshakeResponse {
    const outcome = login?.choose(mechanism, apiVersion === 0) ?? "illegal";
    const mechanisms = outcome === "illegal" ? [] : [...(login?.mechanisms ?? [])];
    return newSaslHandshakeResponse({ errorCode: CODES[outcome], mechanisms });
  }
}
