/** Authenticates a connection with SASL before its first request, and again before the session expires (KIP-368). */

import type { Random } from "../base/random.ts";
import { nonRetryable } from "../base/trouble.ts";
import type { ApiDefinition } from "../protocol/api-definition.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import { newSaslAuthenticateRequest, saslAuthenticateApi } from "../protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeRequest, saslHandshakeApi } from "../protocol/messages/sasl-handshake.ts";
import type { ClientLogin } from "./client-mechanisms.ts";
import { expectNone, expectSuccess } from "./client-troubles.ts";

/** The part of a `ClientConnection` that a login uses. */
export interface LoginConnection {
  readonly host: string;
  request<Request, Response>(api: ApiDefinition<Request, Response>, message: Request, bounds?: { readonly min: number }): Promise<Response>;
}

/**
 * Authenticates, and returns the session lifetime in ms, or 0 if the session lasts as long as the connection. Rejects with the error code
 * "sasl-authentication-failed", "unsupported-sasl-mechanism" or "illegal-sasl-state", or with an error of the SASL mechanism. None of these
 * errors is retryable.
 */
export async function logIn(connection: LoginConnection, login: ClientLogin, random: Random): Promise<number> {
  const { mechanism } = login;
  const { errorCode, mechanisms } = await connection.request(saslHandshakeApi, newSaslHandshakeRequest({ mechanism }), { min: 1 });
  if (errorCode === ErrorCodes.ILLEGAL_SASL_STATE) {
    throw nonRetryable(
      "illegal-sasl-state",
      "the broker's listener does not use SASL authentication",
      "use security.protocol=PLAINTEXT or SSL, or the port of another listener",
    );
  }
  expectNone(
    errorCode,
    `authentication with ${mechanism}`,
    mechanisms.length === 0 ? undefined : `the listener has ${mechanisms.join(", ")}`,
  );
  const as = login.user === undefined ? ` with ${mechanism === "GSSAPI" ? "Kerberos" : "a token"}` : ` as ${login.user}`;
  let sessionMs = 0;
  const send = async (authBytes: Uint8Array): Promise<Uint8Array> => {
    const answer = await connection.request(saslAuthenticateApi, newSaslAuthenticateRequest({ authBytes }));
    expectSuccess(answer, `login${as}`);
    sessionMs = Number(answer.sessionLifetimeMs);
    return answer.authBytes;
  };
  await login.exchange(send, random, connection.host);
  return sessionMs;
}
