/**
 * Who must not get in, on real connections to the executable. Each is refused, and logged once a minute for its address and reason, with a count. Each comes twice,
 * and the counts are written when the broker ends.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../../src/base/system/system-random.ts";
import type { ClientTls } from "../../../../src/base/transport.ts";
import { ClientConnection } from "../../../../src/client/client-connection.ts";
import type { ClientLogin } from "../../../../src/client/client-mechanisms.ts";
import { passwordLogin, tokenLogin } from "../../../../src/client/client-mechanisms.ts";
import { newSaslAuthenticateRequest, saslAuthenticateApi } from "../../../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeRequest, saslHandshakeApi } from "../../../../src/protocol/messages/sasl-handshake.ts";
import { ScramClient } from "../../../../src/security/sasl/scram-client.ts";
import { BunTransport } from "../../../../src/server/bun-transport.ts";
import { type Identity, TestAuthority } from "../../../support/certificates.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { TokenIssuer } from "../../../support/token-issuer.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../../support/weir-process.ts";

const HOUR_S = 3600;
const USER = { user: "alice", password: "the right one" };
const [LOGINS = 0, CERTIFICATES = 0, PLAIN = 0] = getFreePorts(3);
const authority = new TestAuthority();
const alice = authority.issue("alice");

let folder: TemporaryFolder;
let issuer: TokenIssuer;
let weir: WeirProcess;

beforeAll(async () => {
  if (!hasWeir) return;
  folder = new TemporaryFolder("refused");
  issuer = await TokenIssuer.start();
  const file = (name: string, content: string): string => {
    const path = join(folder.path, name);
    writeFileSync(path, content);
    return path;
  };
  const broker = authority.issue("localhost");
  weir = await WeirProcess.start({
    folder: folder.path,
    args: ["--add-scram", `SCRAM-SHA-256=[name=${USER.user},password-file=${file("password", USER.password)}]`],
    settings: {
      listeners: `LOGINS://127.0.0.1:${LOGINS},CERTIFICATES://127.0.0.1:${CERTIFICATES},PLAIN://127.0.0.1:${PLAIN}`,
      "listener.security.protocol.map": "LOGINS:SASL_PLAINTEXT,CERTIFICATES:SSL,PLAIN:PLAINTEXT",
      "sasl.enabled.mechanisms": "SCRAM-SHA-256,OAUTHBEARER",
      "sasl.oauthbearer.jwks.endpoint.url": issuer.keysUrl,
      "sasl.oauthbearer.expected.issuer": issuer.name,
      "sasl.oauthbearer.expected.audience": issuer.audience,
      "ssl.keystore.location": file("broker.pem", broker.key + broker.cert),
      "ssl.truststore.location": file("ca.pem", authority.cert),
      "ssl.client.auth": "required",
    },
  });
}, 300_000);

afterAll(async () => {
  await weir?.kill();
  await issuer?.[Symbol.asyncDispose]();
  folder?.[Symbol.dispose]();
});

const transport = new BunTransport((error) => {
  throw error;
});

function connect(port: number, options: { readonly login?: ClientLogin; readonly tls?: ClientTls } = {}): Promise<ClientConnection> {
  const limits = { clientId: "refused", softwareVersion: "1", connectTimeoutMs: 10_000, requestTimeoutMs: 10_000 };
  return ClientConnection.open(
    { host: "localhost", port },
    { transport, clock: new SystemClock(), random: new SystemRandom(), ...limits, ...options },
  );
}

const withToken = (token: () => Promise<string>) => () => connect(LOGINS, { login: tokenLogin(token) });
const withCertificate = (identity?: Identity) => () =>
  connect(CERTIFICATES, { tls: { ca: authority.cert, verify: "host", ...(identity === undefined ? {} : { identity }) } });

/** The bytes of a login that went well, sent again. */
async function replayScram(): Promise<void> {
  const client = new ScramClient("SCRAM-SHA-256", USER, "nonce");
  const begin = async () => {
    const connection = await connect(LOGINS);
    await connection.request(saslHandshakeApi, newSaslHandshakeRequest({ mechanism: "SCRAM-SHA-256" }), { min: 1 });
    const send = (authBytes: Uint8Array) => connection.request(saslAuthenticateApi, newSaslAuthenticateRequest({ authBytes }));
    return { send, challenge: await send(client.first()) };
  };
  const recorded = await begin();
  const last = await client.answer(recorded.challenge.authBytes);
  expect((await recorded.send(last)).errorCode).toBe(0);
  const { errorCode, errorMessage } = await (await begin()).send(last);
  throw new Error(`${errorCode} ${errorMessage}`);
}

function connectWithOldTls(): Promise<void> {
  return new Promise((_, reject) => {
    const versions = { minVersion: "TLSv1.1", maxVersion: "TLSv1.1" } as const;
    const socket = connectTls({ host: "127.0.0.1", port: CERTIFICATES, ca: authority.cert, ...alice, ...versions });
    socket.on("error", reject);
    socket.on("close", () => reject(new Error("closed")));
  });
}

const strangers = [new TestAuthority("Stranger"), new TestAuthority()];

type Case = readonly [who: string, tryIt: () => Promise<unknown>, event: string, reason: string];
const cases: readonly Case[] = [
  [
    "a wrong password",
    () => connect(LOGINS, { login: passwordLogin({ ...USER, mechanism: "SCRAM-SHA-256", password: "another" }) }),
    "login.failed",
    "wrong password",
  ],
  ["a recorded SCRAM login", replayScram, "login.failed", "the nonce belongs to another authentication"],
  ["an expired token", withToken(() => issuer.issue({ lifetimeS: -HOUR_S })), "login.failed", "the token has expired"],
  [
    "a token of another issuer",
    withToken(() => issuer.issue({ iss: "https://other" })),
    "login.failed",
    "the token is from another issuer",
  ],
  ["a token for another audience", withToken(() => issuer.issue({ aud: "other" })), "login.failed", "the token is for another audience"],
  ["an unsigned token", withToken(async () => issuer.issueUnsigned()), "login.failed", "the token is unsigned"],
  [
    "a certificate of an unknown authority, which may have a trusted name",
    () => withCertificate(strangers.pop()?.issue("alice"))(),
    "connection.tls-refused",
    "no trusted authority has signed the client's certificate",
  ],
  [
    "an expired certificate",
    withCertificate(authority.issue("alice", { days: -1 })),
    "connection.tls-refused",
    "the client's certificate has expired",
  ],
  ["no certificate", withCertificate(), "connection.tls-refused", "the client has no certificate"],
  ["TLS 1.1", connectWithOldTls, "connection.tls-refused", "the client's TLS version is not in ssl.enabled.protocols"],
  ["no TLS where it is needed", () => connect(CERTIFICATES), "connection.tls-refused", "the client does not speak TLS"],
  [
    "TLS where there is none",
    () => connect(PLAIN, { tls: { verify: "nothing", ca: undefined } }),
    "connection.closed-by-broker",
    "the client speaks TLS, and this listener does not",
  ],
];

describe("refused", () => {
  for (const [who, tryIt] of cases) {
    testIf(hasWeir, weirMissing)(who, async () => {
      for (let time = 0; time < 2; time++) await expect(tryIt()).rejects.toBeInstanceOf(Error);
    });
  }

  testIf(hasWeir, weirMissing)("a right password, token and certificate are not", async () => {
    const login = passwordLogin({ ...USER, mechanism: "SCRAM-SHA-256" });
    const token = tokenLogin(() => issuer.issue());
    const all = [connect(LOGINS, { login }), connect(LOGINS, { login: token }), withCertificate(alice)(), connect(PLAIN)];
    for (const connection of await Promise.all(all)) connection.close();
  });
});

test("each is logged once, and counted", async () => {
  if (!hasWeir) return;
  await weir.stop();
  const lines = weir.log().split("\n");
  for (const [who, , event, reason] of cases) {
    const told = lines.filter((line) => line.includes(` ${event} `) && line.includes(reason));
    const counted = lines.filter((line) => line.includes(`event=${event} times=1 `) && line.includes(reason));
    expect([who, told.length, counted.length]).toEqual([who, 1, 1]);
  }
});
