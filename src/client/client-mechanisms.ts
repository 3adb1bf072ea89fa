/** The client's side of each SASL mechanism. `security/sasl/exchange.ts` is the server's. */
import type { Random } from "../base/random.ts";
import { ScramClient, type ScramIdentity } from "../security/sasl/scram-client.ts";
import { randomText, SCRAM_MECHANISMS } from "../security/scram.ts";

/** A SASL mechanism with its credentials. The client of a schema registry may reuse `user` and `password`, or `getToken`. */
export interface ClientLogin extends Partial<ScramIdentity> {
  readonly mechanism: string;
  /** Returns an OAuth bearer token that has not expired. It is set only for OAUTHBEARER. Rejects with a Trouble. */
  readonly getToken?: () => Promise<string>;
  /**
   * Runs one SASL authentication. `send` returns the broker's reply, and rejects if the broker refuses. `host` is the host name that the
   * client used to connect.
   */
  exchange(send: (message: Uint8Array) => Promise<Uint8Array>, random: Random, host: string): Promise<unknown>;
}

/** An OAUTHBEARER client sends this after a rejection, so that it receives the reason (RFC 7628). */
const REFUSAL_SEEN = Buffer.from("\x01");

/** Returns the login for a user name and a password, with the SASL mechanism PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. */
export function passwordLogin(login: ScramIdentity & { readonly mechanism: string }): ClientLogin {
  const scram = SCRAM_MECHANISMS.find((each) => each === login.mechanism);
  if (scram === undefined) return { ...login, exchange: (send) => send(Buffer.from(`\0${login.user}\0${login.password}`)) };
  return {
    ...login,
    async exchange(send, random) {
      const client = new ScramClient(scram, login, randomText(random));
      client.verify(await send(await client.answer(await send(client.first()))));
    },
  };
}

export function tokenLogin(getToken: () => Promise<string>): ClientLogin {
  return {
    mechanism: "OAUTHBEARER",
    getToken,
    async exchange(send) {
      const refusal = await send(Buffer.from(`n,,\x01auth=Bearer ${await getToken()}\x01\x01`));
      if (refusal.length > 0) await send(REFUSAL_SEEN);
    },
  };
}
