/** Connections that must log in: what they may ask before, what ends them, and what is told of failures. */
import { describe, expect, test } from "bun:test";
import type { SerialHandler } from "../../../src/api/handler.ts";
import type { MechanismFactory, SaslExchange, SaslStep } from "../../../src/security/sasl/exchange.ts";
import { LOGIN_MS } from "../../../src/server/login.ts";
import {
  answersIn,
  frameOf,
  type LoginOfTest,
  makeServer,
  SERIAL_KEY,
  serialHandler,
  type TestRequest,
  type TestResponse,
} from "./fakes.ts";

const users = new Set(["alice", "bob", "shop.carol"]);

/** One message: the name of the user. */
class NameExchange implements SaslExchange {
  readonly mechanism = "NAME";
  async step(message: Uint8Array): Promise<SaslStep> {
    const user = Buffer.from(message).toString();
    if (!users.has(user)) return { kind: "failed", reason: "unknown user", answer: "no" };
    return { kind: "done", message: new Uint8Array(0), principal: `User:${user}`, isValid: () => users.has(user) };
  }
}

/** One message: "LIFETIME", "undecided" or "refused"; what follows a refusal ends the login. */
class TokenExchange implements SaslExchange {
  readonly mechanism = "TOKEN";
  readonly #wallMs: () => number;
  #isRefused = false;
  constructor(wallMs: () => number) {
    this.#wallMs = wallMs;
  }
  async step(message: Uint8Array): Promise<SaslStep> {
    const token = Buffer.from(message).toString();
    if (this.#isRefused) return { kind: "failed", reason: "expired", answer: "no" };
    if (token === "undecided") return { kind: "undecided", reason: "no keys" };
    if (token === "refused") {
      this.#isRefused = true;
      return { kind: "refused", reason: "expired", user: "alice", message: Buffer.from("challenge") };
    }
    const expiresAtMs = this.#wallMs() + Number(token);
    return { kind: "done", message: new Uint8Array(0), principal: "User:alice", expiresAtMs, isValid: () => true };
  }
}

const text = (value: string): TestResponse => ({ records: Buffer.from(value) });
const echo = serialHandler((_, { connection }) => text(connection.principal));
const handshake = serialHandler(
  (request, { connection: { login } }) => text(login?.choose(Buffer.from(request.payload).toString()) ?? "none"),
  17,
);
const authenticate: SerialHandler<TestRequest, TestResponse>["handle"] = async (request, { connection: { login } }) => {
  const answer = await login?.answer(request.payload);
  return text(answer?.kind === "done" ? `done ${answer.sessionMs}` : (answer?.kind ?? "none"));
};
let deleted = Promise.withResolvers<void>();
const deleteUser = { ...serialHandler(() => deleted.promise.then(() => text("deleted")), 51), mayEndOwnLogin: true };
const handlers = [echo, handshake, serialHandler(authenticate, 36), deleteUser];

function makeSecured(maxSessionMs = 0) {
  const login: LoginOfTest = {
    login: { mechanisms: ["NAME", "TOKEN"], maxSessionMs: { NAME: maxSessionMs, TOKEN: maxSessionMs }, isTls: false },
    mechanisms: new Map<string, MechanismFactory>([
      ["NAME", () => new NameExchange()],
      ["TOKEN", () => new TokenExchange(() => server.clock.wallMs())],
    ]),
  };
  const server = makeServer(handlers, {}, 10_000_000, login);
  const connect = () => {
    const { socket, connection } = server.connect();
    let id = 0;
    const ask = async (...requests: [key: number, payload: string][]) => {
      const before = answersIn(socket.sent).length;
      connection.data(Buffer.concat(requests.map(([key, payload]) => frameOf(key, 1, id++, Buffer.from(payload)))));
      await server.clock.settle();
      return answersIn(socket.sent)
        .slice(before)
        .map(({ records }) => records.toString());
    };
    return { socket, connection, ask };
  };
  return { ...server, connect };
}

describe("a listener with a login", () => {
  test("requests that are sent along with the login are answered after it", async () => {
    const { ask, socket, connection } = makeSecured().connect();
    expect(await ask([17, "NAME"], [36, "alice"], [SERIAL_KEY, ""])).toEqual(["chosen", "done 0", "User:alice"]);
    // For a connection that is logged in for good there is no other login.
    expect(await ask([17, "NAME"], [36, "bob"], [SERIAL_KEY, ""])).toEqual(["illegal", "illegal", "User:alice"]);
    expect(socket.state).toBe("open");
    expect(connection.principal).toBe("User:alice");
  });

  test("nothing else is answered before it", async () => {
    const { connect, closes } = makeSecured();
    const { ask, socket } = connect();
    expect(await ask([17, "NAME"], [SERIAL_KEY, ""], [36, "alice"])).toEqual(["chosen"]);
    expect(socket.state).toBe("closed");
    expect(closes).toEqual([{ reason: "login", message: "the client sent a request before it had authenticated", clientId: "test" }]);
  });

  test("a failed login is answered late, and ends the connection without what came behind it", async () => {
    const server = makeSecured();
    const { ask, socket, connection } = server.connect();
    expect(await ask([17, "NAME"], [36, "mallory"], [SERIAL_KEY, ""])).toEqual(["chosen"]);
    await server.clock.advance(100);
    await server.clock.settle();
    expect(answersIn(socket.sent).map(({ records }) => records.toString())).toEqual(["chosen", "failed"]);
    expect(socket.state).toBe("closed");
    connection.ended();
    expect([server.gate.budget.usedBytes, server.logins.gate.budget.usedBytes]).toEqual([0, 0]);
  });

  test("a mechanism that the listener does not have ends the connection too", async () => {
    const { ask, socket } = makeSecured().connect();
    expect(await ask([17, "GSSAPI"], [36, "alice"])).toEqual(["unsupported"]);
    expect(socket.state).toBe("closed");
  });

  test("a large request is refused before the login, and served after it", async () => {
    const server = makeSecured();
    const large = "x".repeat(5000);
    const stranger = server.connect();
    expect(await stranger.ask([SERIAL_KEY, large])).toEqual([]);
    expect(server.closes.map(({ reason }) => reason)).toEqual(["frame-size"]);
    const { ask } = server.connect();
    expect(await ask([17, "NAME"], [36, "alice"])).toEqual(["chosen", "done 0"]);
    expect(await ask([SERIAL_KEY, large])).toEqual(["User:alice"]);
  });

  test("strangers do not use the memory of others", async () => {
    const server = makeSecured();
    const { connection } = server.connect();
    connection.data(frameOf(17, 1, 1, Buffer.alloc(500)).subarray(0, 100));
    expect(server.gate.budget.usedBytes).toBe(0);
    expect(server.logins.gate.budget.usedBytes).toBeGreaterThan(500);
    connection.ended();
    expect(server.logins.gate.budget.usedBytes).toBe(0);
  });

  test("who has not logged in after ten seconds is closed if the broker is crowded, and nobody else", async () => {
    const server = makeSecured();
    const [stranger, known] = [server.connect(), server.connect()];
    await known.ask([17, "NAME"], [36, "alice"]);
    const startedMs = server.clock.monotonicMs();
    for (const { connection } of [stranger, known]) connection.checkDeadlines(startedMs + LOGIN_MS, true);
    for (const { connection } of [stranger, known]) connection.checkDeadlines(startedMs + 5 * LOGIN_MS, false);
    expect(stranger.socket.state).toBe("open");
    for (const { connection } of [stranger, known]) connection.checkDeadlines(startedMs + LOGIN_MS + 1, true);
    expect([stranger.socket.state, known.socket.state]).toEqual(["terminated", "open"]);
  });

  test("who deletes the own user is answered before the connection ends; the user's other connections end at once", async () => {
    deleted = Promise.withResolvers();
    const server = makeSecured();
    const [asking, other] = [server.connect(), server.connect()];
    for (const { ask } of [asking, other]) await ask([17, "NAME"], [36, "alice"]);
    const answers = asking.ask([51, ""], [SERIAL_KEY, "behind it"]);
    for (const { connection } of [asking, other]) connection.endInvalidLogin();
    expect([asking.socket.state, other.socket.state]).toEqual(["open", "terminated"]);
    deleted.resolve();
    expect(await answers).toEqual(["deleted"]);
    expect(asking.socket.state).toBe("closed");
  });

  test("a session that ends is renewed by the same user only", async () => {
    const server = makeSecured(5000);
    const { ask, socket } = server.connect();
    expect(await ask([17, "NAME"], [36, "alice"])).toEqual(["chosen", "done 5000"]);
    await server.clock.advance(4000);
    expect(await ask([17, "NAME"], [36, "alice"], [SERIAL_KEY, ""])).toEqual(["chosen", "done 5000", "User:alice"]);
    await server.clock.advance(4000);
    expect(await ask([SERIAL_KEY, ""])).toEqual(["User:alice"]);
    await server.clock.advance(1001);
    expect(await ask([SERIAL_KEY, ""])).toEqual([]);
    expect(socket.state).toBe("closed");
    const other = server.connect();
    await other.ask([17, "NAME"], [36, "alice"]);
    await server.clock.advance(2000);
    await other.ask([17, "NAME"], [36, "bob"]);
    await server.clock.advance(100);
    await server.clock.settle();
    expect(other.socket.state).toBe("closed");
  });
});

describe("the tenant of a connection", () => {
  test("is resolved at the login, and neither requests nor a re-authentication resolve it again", async () => {
    const server = makeSecured(5000);
    const asked: unknown[] = [];
    server.shared.findNamePrefix = ({ tenantName }) => {
      asked.push(tenantName);
      return `${tenantName}.`;
    };
    const { ask, connection } = server.connect();
    expect([connection.tenantName, connection.namePrefix]).toEqual(["", ""]);
    const logIn = () => ask([17, "NAME"], [36, "shop.carol"], [SERIAL_KEY, ""]);
    for (const _ of ["first", "again"]) expect(await logIn()).toEqual(["chosen", "done 5000", "User:shop.carol"]);
    expect([asked, connection.namePrefix]).toEqual([["shop"], "shop."]);
    connection.usesStoredNames = true;
    expect([connection.tenantName, connection.namePrefix]).toEqual(["shop", ""]);
  });

  test("gives its prefix to a client that was known before the broker had read the tenants", () => {
    const server = makeSecured();
    const { connection } = server.connect();
    connection.setPrincipal("User:shop.carol");
    server.shared.findNamePrefix = ({ tenantName }) => `${tenantName}.`;
    connection.startServing();
    expect(connection.namePrefix).toBe("shop.");
  });
});

describe("re-authentication, with the answers of Apache Kafka 4.4", () => {
  test("the first one may follow the login at once, and a second one within a second is refused without an end of the session", async () => {
    const server = makeSecured(5000);
    const { ask, socket } = server.connect();
    const logIn = () => ask([17, "NAME"], [36, "alice"], [SERIAL_KEY, ""]);
    expect(await logIn()).toEqual(["chosen", "done 5000", "User:alice"]);
    expect(await logIn()).toEqual(["chosen", "done 5000", "User:alice"]);
    await server.clock.advance(999);
    expect(await logIn()).toEqual(["illegal", "illegal", "User:alice"]);
    await server.clock.advance(1);
    expect(await logIn()).toEqual(["chosen", "done 5000", "User:alice"]);
    expect(socket.state).toBe("open");
    expect(server.logger.events).toEqual([]);
  });

  test("a message without a handshake is refused, and does not end the session", async () => {
    const { ask } = makeSecured(5000).connect();
    await ask([17, "NAME"], [36, "alice"]);
    expect(await ask([36, "bob"], [SERIAL_KEY, ""])).toEqual(["illegal", "User:alice"]);
  });

  test("another mechanism passes the handshake, and ends the connection with its first message", async () => {
    const server = makeSecured(5000);
    const { ask, socket } = server.connect();
    await ask([17, "NAME"], [36, "alice"]);
    expect(await ask([17, "TOKEN"], [36, "60000"])).toEqual(["chosen"]);
    await server.clock.advance(100);
    await server.clock.settle();
    expect(socket.state).toBe("closed");
  });
});

describe("a login with a token", () => {
  test("lasts as long as the token, or as the listener allows", async () => {
    const { connect, clock } = makeSecured();
    const { ask, socket } = connect();
    expect(await ask([17, "TOKEN"], [36, "60000"])).toEqual(["chosen", "done 60000"]);
    await clock.advance(50_000);
    expect(await ask([17, "TOKEN"], [36, "60000"], [SERIAL_KEY, ""])).toEqual(["chosen", "done 60000", "User:alice"]);
    await clock.advance(60_001);
    expect(await ask([SERIAL_KEY, ""])).toEqual([]);
    expect(socket.state).toBe("closed");
    expect(await makeSecured(5000).connect().ask([17, "TOKEN"], [36, "60000"])).toEqual(["chosen", "done 5000"]);
  });

  test.each([false, true])(
    "that cannot be checked now gets no error, which would end the client (re-authentication: %p)",
    async (isAgain) => {
      const { connect, clock, logger } = makeSecured();
      const { ask, socket } = connect();
      if (isAgain) await ask([17, "TOKEN"], [36, "60000"]);
      expect(await ask([17, "TOKEN"], [36, "undecided"])).toEqual(["chosen"]);
      await clock.advance(100);
      expect({ answers: await ask(), state: socket.state }).toEqual({ answers: [], state: "closed" });
      expect(logger.events.map(({ fields }) => fields.reason)).toEqual(["no keys"]);
    },
  );

  test.each([36, SERIAL_KEY])("that is refused is logged once, whether the client answers with API %i or another", async (answerKey) => {
    const { connect, clock, logger, closes } = makeSecured();
    const { ask, socket } = connect();
    expect(await ask([17, "TOKEN"], [36, "refused"])).toEqual(["chosen", "continue"]);
    await ask([answerKey, "\x01"]);
    await clock.advance(100);
    await clock.settle();
    expect(socket.state).toBe("closed");
    expect(logger.events.map(({ fields }) => [fields.reason, fields.user])).toEqual([["expired", "alice"]]);
    expect(closes.length).toBe(answerKey === 36 ? 0 : 1);
  });
});

test("a TLS handshake has the same deadline where no login follows", () => {
  const { connect } = makeServer([], {}, undefined, { isTls: true });
  const both = [connect(), connect()];
  const check = (isCrowded: boolean) =>
    both.map(({ connection, socket }) => {
      connection.checkDeadlines(connection.lastActiveMs + LOGIN_MS + 1, isCrowded);
      return socket.state;
    });
  both[1]!.connection.secured();
  expect([check(false), check(true)]).toEqual([
    ["open", "open"],
    ["terminated", "open"],
  ]);
});
