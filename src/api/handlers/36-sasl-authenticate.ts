/**
 * SaslAuthenticate (key 36), versions 0-2.
 *
 * Each request carries one message of the SASL mechanism that SaslHandshake has chosen. The last response of an authentication says when
 * the client must re-authenticate (KIP-368). The error messages are Kafka's, because clients show them to people.
 */

import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newSaslAuthenticateResponse,
  type SaslAuthenticateRequest,
  type SaslAuthenticateResponse,
  saslAuthenticateApi,
} from "../../protocol/messages/sasl-authenticate.ts";
import { causeFieldOf } from "../answers.ts";
import type { RequestContext, SerialHandler } from "../handler.ts";

export class SaslAuthenticateHandler implements SerialHandler<SaslAuthenticateRequest, SaslAuthenticateResponse> {
  readonly kind = "serial";
  readonly api = saslAuthenticateApi;
  readonly minVersion = 0;
  readonly maxVersion = 2;

  async handle({ authBytes }: SaslAuthenticateRequest, context: RequestContext): Promise<SaslAuthenticateResponse> {
    const step = (await context.connection.login?.answer(authBytes)) ?? { kind: "illegal" };
    switch (step.kind) {
      case "continue":
        return newSaslAuthenticateResponse({ errorMessage: null, authBytes: step.message });
      case "done":
        return newSaslAuthenticateResponse({ errorMessage: null, authBytes: step.message, sessionLifetimeMs: BigInt(step.sessionMs) });
      case "failed":
        return newSaslAuthenticateResponse({
          errorCode: ErrorCodes.SASL_AUTHENTICATION_FAILED,
          errorMessage: step.answer,
          ...causeFieldOf(step.cause, this.api, context),
          ...(step.message === undefined ? {} : { authBytes: step.message }),
        });
      case "illegal":
        return newSaslAuthenticateResponse({
          errorCode: ErrorCodes.ILLEGAL_SASL_STATE,
          errorMessage: "SaslAuthenticate request received after successful authentication",
        });
    }
  }
}
