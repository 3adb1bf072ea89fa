/** Logs a connection in by SASL, before its first other request, and again before the session ends (KIP-368). */

import type { Random } from "../base/random.ts";
import { Trouble } from "../base/trouble.ts";
import type { ApiDefinition } from "../protocol/api-definition.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import { newSaslAuthenticateRequest, saslAuthenticateApi } from "../protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeRequest, saslHandshakeApi } from "../protocol/messages/sasl-handshake.ts";
import { ScramClient, type ScramIdentity } from "../security/sasl/scram-client.ts";
import { randomText, SCRAM_MECHANISMS } from "../security/scram.ts";
import { expectNone } from "./client-troubles.ts";

/** The part of a `ClientConnection` that a login uses. */
export interface LoginConnection {
  request<Request, Response>(api: ApiDefinition<Request, Response>, message: Request, bounds?: { readonly min: number }): Promise<Response>;
}

export interface PasswordLogin extends ScramIdentity {
  readonly mechanism: string;
}

export interface TokenLogin {
  readonly mechanism: "OAUTHBEARER";
  /** One that is in force. Rejects with a Trouble. */
  readonly getToken: () => Promise<string>;
}

export type ClientLogin = PasswordLogin | TokenLogin;

/** What a client of OAUTHBEARER answers to a refusal, so that it hears the reason (RFC 7628). */
const REFUSAL_SEEN = Buffer.from("\x01");

/**
 * Answers for how many ms the login counts; 0: for as long as the connection lasts. Rejects with Trouble "sasl-authentication-failed", "unsupported-sasl-mechanism" or
 * "illegal-sasl-state". None is worth another try.
 */
export async function logIn(connection: LoginConnection, login: ClientLogin, random: Random): Promise<number> {
  const { mechanism } = login;
  const { errorCode, mechanisms } = await connection.request(saslHandshakeApi, newSaslHandshakeRequest({ mechanism }), { min: 1 });
  if (errorCode === ErrorCodes.ILLEGAL_SASL_STATE) {
    throw new Trouble({
      code: "illegal-sasl-state",
      message: "the broker's listener asks for no login",
      remedy: "use security.protocol=PLAINTEXT or SSL, or the port of another listener",
      retryable: false,
    });
  }
  expectNone(errorCode, `login with ${mechanism}`, mechanisms.length === 0 ? undefined : `the listener has ${mechanisms.join(", ")}`);
  const as = "user" in login ? ` as ${login.user}` : " with a token";
  let sessionMs = 0;
  const send = async (authBytes: Uint8Array): Promise<Uint8Array> => {
    const answer = await connection.request(saslAuthenticateApi, newSaslAuthenticateRequest({ authBytes }));
    expectNone(answer.errorCode, `login${as}`, answer.errorMessage);
    sessionMs = Number(answer.sessionLifetimeMs);
    return answer.authBytes;
  };
  const scram = SCRAM_MECHANISMS.find((each) => each === mechanism);
  if ("getToken" in login) {
    const refusal = await send(Buffer.from(`n,,\x01auth=Bearer ${await login.getToken()}\x01\x01`));
    if (refusal.length > 0) await send(REFUSAL_SEEN);
  } else if (scram === undefined) {
    await send(Buffer.from(`\0${login.user}\0${login.password}`));
  } else {
    const client = new ScramClient(scram, login, randomText(random));
    client.verify(await send(await client.answer(await send(client.first()))));
  }
  return sessionMs;
}
