/** What a listener with OAUTHBEARER must say before it opens, and whose settings count. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";

const KEYS = "sasl.oauthbearer.jwks.endpoint.url=https://issuer/keys";
const ISSUER = "sasl.oauthbearer.expected.issuer=https://issuer";
const AUDIENCE = "sasl.oauthbearer.expected.audience=weir, other";

function load(...settings: readonly string[]) {
  const overrides = [
    "listeners=TOKENS://:1",
    "listener.security.protocol.map=TOKENS:SASL_SSL",
    "sasl.enabled.mechanisms=OAUTHBEARER",
    ...settings,
  ];
  return loadConfig({ environment: {}, overrides, inMemory: true, memoryLimitBytes: 1024 ** 3, hostName: "here" });
}

const saslOf = (...settings: readonly string[]) => load(...settings).config.listeners[0]?.security?.sasl;

function troubleOf(...settings: readonly string[]): Trouble {
  try {
    load(...settings);
  } catch (error) {
    if (error instanceof Trouble) return error;
    throw error;
  }
  throw new Error(`the start goes on with ${settings.join(" and ")}`);
}

test("Kafka's settings, with Kafka's defaults", () => {
  expect(load(KEYS, ISSUER, AUDIENCE).warnings).toEqual([]);
  expect(saslOf(KEYS, ISSUER, AUDIENCE)?.oauth).toEqual({
    keysUrl: "https://issuer/keys",
    shownKeysUrl: "https://issuer/keys",
    issuer: "https://issuer",
    audiences: ["weir", "other"],
    userClaim: "sub",
    clockSkewSeconds: 30,
    refreshMs: 3_600_000,
    retryMs: 100,
    maxRetryMs: 10_000,
    jaas: "",
  });
});

test.each([
  ["sasl.oauthbearer.jwks.endpoint.url", [ISSUER, AUDIENCE]],
  ["sasl.oauthbearer.expected.issuer", [KEYS, AUDIENCE]],
  ["sasl.oauthbearer.expected.audience", [KEYS, ISSUER]],
])("without %s the start ends, with the listener's name", (key, others) => {
  const { message, remedy, exitCode } = troubleOf(...others);
  expect(message).toBe(`listener TOKENS has the mechanism OAUTHBEARER, and ${key} is not set`);
  expect(remedy).toContain("set it to");
  expect(exitCode).toBe(2);
});

test("issuer and audience are left out on purpose only", () => {
  const [anyIssuer, anyAudience] = ["issuer", "audience"].map((what) => `sasl.oauthbearer.allow.unverified.${what}=true`);
  expect(saslOf(KEYS, `${anyIssuer}`, `${anyAudience}`)?.oauth).toMatchObject({ issuer: undefined, audiences: [] });
});

test.each(["http://issuer/keys", "http://127.0.0.1.example.com/keys", "issuer/keys", "ftp://issuer/keys"])(
  "keys from %s are refused",
  (url) => {
    expect(troubleOf(ISSUER, AUDIENCE, `sasl.oauthbearer.jwks.endpoint.url=${url}`).remedy).toContain("must be an https: or file: URL");
  },
);

test.each(["http://localhost:8080/keys", "http://127.0.0.1/keys", "http://[::1]:1/keys"])("keys from %s are a warning", (url) => {
  const { warnings } = load(ISSUER, AUDIENCE, `sasl.oauthbearer.jwks.endpoint.url=${url}`);
  expect(warnings).toEqual([{ message: expect.stringContaining("without TLS"), names: ["TOKENS"] }]);
});

test("a mechanism's own setting wins over the listener's, and that over the general one", () => {
  const own = "listener.name.tokens";
  const entry = 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ssl.truststore.location="ca.pem";';
  const sasl = saslOf(
    KEYS,
    ISSUER,
    AUDIENCE,
    `${own}.sasl.oauthbearer.expected.issuer=https://second`,
    `${own}.sasl.oauthbearer.expected.audience=second`,
    `${own}.oauthbearer.sasl.oauthbearer.expected.audience=third`,
    `${own}.oauthbearer.sasl.jaas.config=${entry}`,
    "connections.max.reauth.ms=1000",
    `${own}.oauthbearer.connections.max.reauth.ms=2000`,
  );
  expect(sasl?.oauth).toMatchObject({ keysUrl: "https://issuer/keys", issuer: "https://second", audiences: ["third"], jaas: entry });
  expect(sasl?.maxSessionMs).toEqual({ OAUTHBEARER: 2000 });
});

test("Kafka's own validator is accepted by name, others are not", () => {
  const key = "listener.name.tokens.oauthbearer.sasl.server.callback.handler.class";
  const ofKafka = "org.apache.kafka.common.security.oauthbearer";
  expect(load(KEYS, ISSUER, AUDIENCE, `${key}=${ofKafka}.OAuthBearerValidatorCallbackHandler`).config.listeners).toHaveLength(1);
  const unsecured = `${ofKafka}.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler`;
  expect(troubleOf(KEYS, ISSUER, AUDIENCE, `${key}=${unsecured}`).remedy).toContain("sasl.oauthbearer.jwks.endpoint.url");
  expect(troubleOf(KEYS, ISSUER, AUDIENCE, "listener.name.tokens.oauth.sasl.oauthbearer.expected.issuer=x").remedy).toContain(
    "no mechanism has this name",
  );
});
