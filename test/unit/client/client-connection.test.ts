/** Answers in pieces, and a login that lasts for a time only (KIP-368), against a broker that answers when the test says so. */
import { expect, test } from "bun:test";
import type { ConnectionEvents, Transport, TransportConnection } from "../../../src/base/transport.ts";
import { ClientConnection, freeAnswer } from "../../../src/client/client-connection.ts";
import { passwordLogin } from "../../../src/client/client-mechanisms.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { ERROR_CAUSE } from "../../../src/protocol/causes/error-causes.ts";
import { apiVersionsApi, newApiVersion, newApiVersionsResponse } from "../../../src/protocol/messages/api-versions.ts";
import { metadataApi, newMetadataRequest, newMetadataResponse } from "../../../src/protocol/messages/metadata.ts";
import {
  newSaslAuthenticateRequest,
  newSaslAuthenticateResponse,
  saslAuthenticateApi,
} from "../../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeResponse, saslHandshakeApi } from "../../../src/protocol/messages/sasl-handshake.ts";
import { Writer } from "../../../src/protocol/writer.ts";
import { ManualClock, settle } from "../support/manual-clock.ts";
import { SeededRandom } from "../support/seeded-random.ts";

const SESSION_MS = 10_000;

const APIS = [apiVersionsApi, saslHandshakeApi, saslAuthenticateApi, metadataApi] as const;

class FakeBroker implements Transport {
  /** Names of the requests that have come. */
  readonly seen: string[] = [];
  /** Answers wait. */
  isSilent = false;
  loginError = 0;
  isCutOff = false;
  /** If set, it collects the answers for `sendHeld`. */
  held: Uint8Array[] | undefined;
  #events: ConnectionEvents | undefined;
  #unanswered: (() => void)[] = [];

  connect(_host: string, _port: number, events: ConnectionEvents): Promise<TransportConnection> {
    this.#events = events;
    const write = (frame: Uint8Array): number => {
      this.#take(frame.subarray(4));
      return frame.length;
    };
    return Promise.resolve({ remoteAddress: "", write, close: () => {}, terminate: () => {} } as unknown as TransportConnection);
  }

  listen(): never {
    throw new Error("not here");
  }

  hangUp(): void {
    this.#events?.ended();
  }

  goOn(): void {
    this.isSilent = false;
    for (const answer of this.#unanswered.splice(0)) answer();
  }

  sendHeld(chunkBytes: number): void {
    const bytes = Buffer.concat(this.held!.splice(0));
    for (let at = 0; at < bytes.length; at += chunkBytes) this.#events?.data(bytes.subarray(at, at + chunkBytes));
  }

  #take(frame: Uint8Array): void {
    const view = new DataView(frame.buffer, frame.byteOffset);
    const [key, version, correlationId] = [view.getInt16(0), view.getInt16(2), view.getInt32(4)];
    const api = APIS.find((each) => each.key === key) as ApiDefinition<unknown, unknown> | undefined;
    if (api === undefined) throw new Error(`key ${key}`);
    this.seen.push(api.name);
    const answer = (): void => {
      const writer = new Writer();
      writer.writeInt32(0);
      writer.writeInt32(correlationId);
      if (api.responseHeaderVersion(version) > 0) writer.writeInt8(0);
      api.writeResponse(writer, this.#answerTo(key), version);
      const bytes = Buffer.from(writer.toBytes());
      bytes.writeInt32BE(bytes.length - 4, 0);
      if (this.held === undefined) this.#events?.data(bytes);
      else this.held.push(bytes);
    };
    if (this.isSilent) this.#unanswered.push(answer);
    else queueMicrotask(answer);
  }

  #answerTo(key: number): unknown {
    switch (key) {
      case apiVersionsApi.key:
        return newApiVersionsResponse({
          unknownTaggedFields: this.isCutOff ? ERROR_CAUSE.write({ kind: "cut-off" }) : [],
          apiKeys: APIS.map((api) => newApiVersion({ apiKey: api.key, minVersion: api.minVersion, maxVersion: api.maxVersion })),
        });
      case saslHandshakeApi.key:
        return newSaslHandshakeResponse({ mechanisms: ["PLAIN"] });
      case saslAuthenticateApi.key:
        return newSaslAuthenticateResponse({ errorCode: this.loginError, errorMessage: null, sessionLifetimeMs: BigInt(SESSION_MS) });
      default:
        return newMetadataResponse();
    }
  }
}

async function open({ hasLogin = true, isCutOff = false } = {}) {
  const [broker, clock] = [Object.assign(new FakeBroker(), { isCutOff }), new ManualClock()];
  const connection = await ClientConnection.open(
    { host: "broker", port: 1 },
    {
      transport: broker,
      clock,
      random: new SeededRandom(1),
      login: hasLogin ? passwordLogin({ mechanism: "PLAIN", user: "alice", password: "secret" }) : undefined,
      clientId: "test",
      softwareVersion: "1",
      connectTimeoutMs: 1000,
      requestTimeoutMs: 60_000,
    },
  );
  broker.seen.length = 0;
  const ask = () => connection.request(metadataApi, newMetadataRequest({ topics: [] }));
  return { broker, clock, connection, ask };
}

test("near the end of a session requests wait for a new login, and then go on in their order", async () => {
  const { broker, clock, ask } = await open();
  await clock.advance(SESSION_MS * 0.8);
  await ask();
  expect(broker.seen).toEqual(["Metadata"]);
  await clock.advance(SESSION_MS * 0.15);
  broker.isSilent = true;
  const asked = [ask(), ask()];
  await settle();
  expect(broker.seen).toEqual(["Metadata", "SaslHandshake"]);
  broker.goOn();
  await Promise.all(asked);
  expect(broker.seen).toEqual(["Metadata", "SaslHandshake", "SaslAuthenticate", "Metadata", "Metadata"]);
  await ask();
  expect(broker.seen).toHaveLength(6);
});

test("requests that wait for a login fail with it, and another connection can be tried", async () => {
  const { broker, clock, connection, ask } = await open();
  await clock.advance(SESSION_MS);
  broker.loginError = 58;
  await expect(ask()).rejects.toMatchObject({ code: "broker-unreachable", retryable: true });
  expect(connection.isOpen).toBe(false);
  expect(broker.seen).toEqual(["SaslHandshake", "SaslAuthenticate"]);
});

test("answers are put together wherever their chunks end", async () => {
  const { broker, ask } = await open();
  const whole = await ask();
  broker.held = [];
  for (let chunkBytes = 1; chunkBytes < 80; chunkBytes++) {
    const asked = Promise.all([ask(), ask(), ask()]);
    await settle();
    broker.sendHeld(chunkBytes);
    expect(await asked).toEqual([whole, whole, whole]);
  }
});

test("the memory of an answer is used again only after it is freed", async () => {
  const { broker, connection } = await open();
  broker.held = [];
  const askForBytes = async (): Promise<Uint8Array> => {
    const asked = connection.request(saslAuthenticateApi, newSaslAuthenticateRequest());
    await settle();
    broker.sendHeld(5);
    return (await asked).authBytes;
  };
  const [kept, freed] = [await askForBytes(), await askForBytes()];
  expect(freed.buffer).not.toBe(kept.buffer);
  freeAnswer(freed);
  expect((await askForBytes()).buffer).toBe(freed.buffer);
});

test.each([
  [true, ", because it reaches neither the object store nor another broker"],
  [false, " (if its listener needs authentication, set security.protocol in --command-config)"],
])(
  "a broker that has responded in plain text and then closes the connection is not said to need TLS (cut off: %p)",
  async (isCutOff, why) => {
    const { broker, ask } = await open({ hasLogin: false, isCutOff });
    broker.isSilent = true;
    const asked = ask();
    await settle();
    broker.hangUp();
    await expect(asked).rejects.toMatchObject({ code: "broker-unreachable", message: `broker:1: the broker closed the connection${why}` });
  },
);

test("a late response of a broker that was reached is not blamed on its address", async () => {
  const { broker, clock, ask } = await open({ hasLogin: false });
  broker.isSilent = true;
  const failure = ask().catch((error: unknown) => error);
  await clock.advance(60_000);
  expect(await failure).toMatchObject({ remedy: expect.stringContaining("object store") });
});

test("a command that has read the health at a cut-off broker still fails, with the cause", async () => {
  const [healthy, cutOff] = [await open(), await open({ isCutOff: true })];
  expect(() => healthy.connection.expectNotCutOff()).not.toThrow();
  expect(() => cutOff.connection.expectNotCutOff()).toThrow("reaches neither the object store nor another broker");
});
