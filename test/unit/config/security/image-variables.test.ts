import { describe, expect, test } from "bun:test";
import { load, PLAIN, plainOptionsOf, refusalOf, type Setup, warningsOf } from "../config-rig.ts";

const tlsOf = (setup: Setup, listener = 0) => load(setup).config.listeners[listener]?.security?.tls;
const CERTS = "/bitnami/kafka/config/certs";

describe("Bitnami's variables for TLS", () => {
  const listeners = { KAFKA_CFG_LISTENERS: "SSL://a:1,SASL_SSL://a:2" };

  test("KAFKA_TLS_CLIENT_AUTH wins over the file, and a setting's own variable wins over it", () => {
    const environment = { ...listeners, KAFKA_TLS_CLIENT_AUTH: "required" };
    expect(tlsOf({ environment, lines: ["ssl.client.auth=none"] })?.clientAuth).toBe("required");
    expect(tlsOf({ environment: { ...environment, KAFKA_CFG_SSL_CLIENT_AUTH: "requested" } })?.clientAuth).toBe("requested");
    expect(tlsOf({ environment: { ...listeners, KAFKA_TLS_SASL_SSL_CLIENT_AUTH: "required" } }, 1)?.clientAuth).toBe("required");
    expect(warningsOf({ environment })).toBe("");
  });

  test("mounted JKS stores ask for client certificates by default, as in that image", () => {
    const files = { [`${CERTS}/kafka.keystore.jks`]: "", [`${CERTS}/kafka.truststore.jks`]: "", "/run/password": "s3cret\n" };
    expect(tlsOf({ environment: { ...listeners, KAFKA_CERTIFICATE_PASSWORD_FILE: "/run/password" }, files })).toMatchObject({
      clientAuth: "required",
      keystore: { location: `${CERTS}/kafka.keystore.jks`, password: "s3cret", keyPassword: "s3cret" },
      truststore: { location: `${CERTS}/kafka.truststore.jks`, password: "s3cret" },
    });
  });

  test("PEM files", () => {
    const environment = { ...listeners, KAFKA_TLS_TYPE: "PEM", KAFKA_TLS_CLIENT_AUTH: "none", KAFKA_TLS_TRUSTSTORE_FILE: "/ca.pem" };
    expect(tlsOf({ environment, files: { [`${CERTS}/kafka.keystore.pem`]: "", "/ca.pem": "" } })).toMatchObject({
      clientAuth: "none",
      keystore: { location: `${CERTS}/kafka.keystore.pem`, keyLocation: `${CERTS}/kafka.keystore.key` },
      truststore: { location: "/ca.pem" },
    });
  });

  test.each([
    [{ KAFKA_TLS_CLIENT_AUTH: "required" }, "KAFKA_TLS_CLIENT_AUTH asks for client certificates, and no listener has TLS"],
    [{ ALLOW_PLAINTEXT_LISTENER: "no" }, "ALLOW_PLAINTEXT_LISTENER forbids"],
    [{ KAFKA_LISTENER_SECURITY_PROTOCOL_MAP_FILE: "/map" }, "set listener.security.protocol.map itself"],
    [{ ...listeners, KAFKA_TLS_CLIENT_AUTH: "yes" }, "KAFKA_TLS_CLIENT_AUTH"],
    [{ ...listeners, KAFKA_TLS_EXTRENAL_CLIENT_AUTH: "required" }, "no listener with TLS is named EXTRENAL"],
    [{ ...listeners, KAFKA_TLS_CLIENTAUTH: "required" }, "did you mean ssl.client.auth?"],
    [{ ...listeners, KAFKA_TLS_TYPE: "PEM" }, `kafka.keystore.key in ${CERTS}`],
    [{ ...listeners, KAFKA_CERTIFICATE_PASSWORD_FILE: "s3cret" }, "the file that KAFKA_CERTIFICATE_PASSWORD_FILE names cannot be read"],
  ])("%p stops the start", (environment, reason) => {
    expect(refusalOf({ environment })).toContain(reason);
    expect(refusalOf({ environment })).not.toContain("s3cret");
  });
});

describe("Bitnami's users", () => {
  const environment = {
    KAFKA_CFG_LISTENERS: "CLIENT://a:1,INTERNAL://a:2",
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: "CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT",
    KAFKA_CLIENT_USERS: "a,b",
    KAFKA_CLIENT_PASSWORDS: 'x"y;z',
    KAFKA_INTER_BROKER_USER: "broker",
    KAFKA_INTER_BROKER_PASSWORD: "w",
  };

  const onlyPlain = { ...environment, KAFKA_CFG_SASL_ENABLED_MECHANISMS: "PLAIN" };

  test("log in with PLAIN, and the brokers' account only on their listener", () => {
    expect(plainOptionsOf({ environment: onlyPlain })).toEqual({ user_a: 'x"y', user_b: "z" });
    expect(plainOptionsOf({ environment: onlyPlain }, 1)).toEqual({ user_a: 'x"y', user_b: "z", user_broker: "w" });
  });

  test("are only stored in the cluster if a listener has SCRAM, so that PLAIN rejects them after their deletion", () => {
    expect(plainOptionsOf({ environment }, 1)).toEqual({ user_broker: "w" });
    expect(load({ environment }).users.map(({ user, mechanism }) => `${user} ${mechanism}`)).toEqual([
      "a SCRAM-SHA-256",
      "b SCRAM-SHA-256",
      "a SCRAM-SHA-512",
      "b SCRAM-SHA-512",
    ]);
  });

  test("come from files too, and need a password each", () => {
    const files = { "/p": "p\nq\n", "/m": "PLAIN\n" };
    const setup = {
      environment: { ...environment, KAFKA_CLIENT_PASSWORDS_FILE: "/p", KAFKA_CFG_SASL_ENABLED_MECHANISMS_FILE: "/m" },
      files,
    };
    expect([plainOptionsOf(setup), load(setup).users]).toEqual([{ user_a: "p", user_b: "q" }, []]);
    expect(refusalOf({ environment: { ...environment, KAFKA_CLIENT_PASSWORDS: "" } })).toContain("KAFKA_CLIENT_PASSWORDS has 0 passwords");
  });

  test("can have placeholders", () => {
    const more = { KAFKA_CFG_CONFIG_PROVIDERS: "env", KAFKA_CLIENT_PASSWORDS: `x,\${env:SECRET}`, SECRET: "s3cret" };
    expect(plainOptionsOf({ environment: { ...onlyPlain, ...more } })).toEqual({ user_a: "x", user_b: "s3cret" });
  });

  test("give way to a mounted JAAS file", () => {
    const files = { "/bitnami/kafka/config/kafka_jaas.conf": `KafkaServer { ${PLAIN} required user_c="c"; };` };
    expect(plainOptionsOf({ environment, files })).toEqual({ user_c: "c" });
  });
});

describe("the variables of Confluent's and Apache's images", () => {
  const environment = {
    KAFKA_LISTENERS: "SSL://a:1",
    KAFKA_SSL_KEYSTORE_FILENAME: "broker.jks",
    KAFKA_SSL_KEYSTORE_CREDENTIALS: "store",
    KAFKA_SSL_KEY_CREDENTIALS: "key",
    KAFKA_SSL_TRUSTSTORE_FILENAME: "trust.jks",
    KAFKA_SSL_TRUSTSTORE_CREDENTIALS: "trust",
    KAFKA_SSL_CLIENT_AUTH: "required",
  };
  const files = { "/etc/kafka/secrets/store": "1\n", "/etc/kafka/secrets/key": "2\r\n", "/etc/kafka/secrets/trust": "3" };

  test("name files in /etc/kafka/secrets", () => {
    expect(tlsOf({ environment, files })).toMatchObject({
      keystore: { location: "/etc/kafka/secrets/broker.jks", password: "1", keyPassword: "2" },
      truststore: { location: "/etc/kafka/secrets/trust.jks", password: "3" },
    });
    expect(warningsOf({ environment, files })).toBe("");
    expect(refusalOf({ environment })).toContain("KAFKA_SSL_KEYSTORE_CREDENTIALS names cannot be read: ENOENT");
  });

  test("need no files where the stores are set by their own names, or no listener has TLS", () => {
    const overrides = ["ssl.keystore.location=/own.pem", "ssl.truststore.location=/ca.pem"];
    expect(tlsOf({ environment, overrides })?.keystore.location).toBe("/own.pem");
    expect(warningsOf({ environment, overrides: ["listeners=PLAINTEXT://a:1"] })).toContain("KAFKA_SSL_KEYSTORE_FILENAME");
  });
});

test.each(["KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT", "KAFKA_LISTENER_NAME_SASL__PLAINTEXT"])(
  "%s is the listener SASL_PLAINTEXT",
  (prefix) => {
    const environment = {
      KAFKA_LISTENERS: "SASL_PLAINTEXT://a:1",
      KAFKA_SASL_ENABLED_MECHANISMS: "PLAIN,SCRAM-SHA-256",
      [`${prefix}_PLAIN_SASL_JAAS_CONFIG`]: `${PLAIN} required user_a="a";`,
      [`${prefix}_SCRAM_SHA_256_CONNECTIONS_MAX_REAUTH_MS`]: "5000",
    };
    expect(plainOptionsOf({ environment })).toEqual({ user_a: "a" });
    expect(load({ environment }).config.listeners[0]?.security?.sasl?.maxSessionMs).toEqual({ PLAIN: 0, "SCRAM-SHA-256": 5000 });
  },
);

test("every security setting can come from a file", () => {
  const environment = { KAFKA_DELEGATION_TOKEN_SECRET_KEY_FILE: "/key", KAFKA_SSL_KEY_PASSWORD_FILE: "/of/an/application" };
  expect(load({ environment, files: { "/key": "s3cret\n" } }).config.get("delegation.token.secret.key")).toBe("s3cret");
});

describe("variables that guard nothing do not stop the start", () => {
  const lines = ["listeners=SSL://a:1", "ssl.keystore.location=/broker.pem"];
  const ofApplication = {
    KAFKA_SSL_CA_LOCATION: "/app/ca.pem",
    KAFKA_SSL_CERTIFICATE_LOCATION: "/app/client.pem",
    KAFKA_SSL_KEY_LOCATION: "/app/client.key",
  };

  test("an application's files in a shared environment", () => {
    expect(tlsOf({ lines, environment: ofApplication })).toMatchObject({
      keystore: { location: "/broker.pem", keyLocation: undefined },
      truststore: { location: undefined },
    });
    expect(warningsOf({ lines, environment: ofApplication })).toContain("KAFKA_SSL_CA_LOCATION");
  });

  test("an application's files do not replace the stores of Confluent's image", () => {
    const environment = { ...ofApplication, KAFKA_LISTENERS: "SSL://a:1", KAFKA_SSL_CLIENT_AUTH: "required" };
    const stores = { KAFKA_SSL_KEYSTORE_FILENAME: "key.jks", KAFKA_SSL_TRUSTSTORE_FILENAME: "trust.jks" };
    expect(tlsOf({ environment: { ...environment, ...stores } })).toMatchObject({
      keystore: { location: "/etc/kafka/secrets/key.jks", keyLocation: undefined },
      truststore: { location: "/etc/kafka/secrets/trust.jks" },
    });
    expect(tlsOf({ environment })).toMatchObject({
      keystore: { location: "/app/client.pem", keyLocation: "/app/client.key" },
      truststore: { location: "/app/ca.pem" },
    });
  });

  test("the trust store of Confluent's image without client certificates", () => {
    const environment = { KAFKA_SSL_TRUSTSTORE_FILENAME: "absent.jks", KAFKA_SSL_TRUSTSTORE_CREDENTIALS: "absent" };
    expect(tlsOf({ lines, environment })?.truststore.location).toBeUndefined();
  });

  test.each(["KAFKA_SUPERUSER_PASSWORD", "KAFKA_SSL_KEYSTORE_PASSWD"])("%s, which a provider reads", (variable) => {
    const ofProvider = ["config.providers=env", `ssl.key.password=\${env:${variable}}`];
    expect(tlsOf({ lines: [...lines, ...ofProvider], environment: { [variable]: "s3cret" } })?.keystore.keyPassword).toBe("s3cret");
  });

  test("an invented switch for what the listeners have", () => {
    expect(warningsOf({ lines, environment: { KAFKA_CFG_SSL_ENABLED: "true" } })).toContain("KAFKA_CFG_SSL_ENABLED");
    expect(refusalOf({ lines, environment: { KAFKA_CFG_SASL_ENABLED: "true" } })).toContain("KAFKA_CFG_SASL_ENABLED");
  });

  test("an image's password beside a PEM file", () => {
    const files = { "/broker.pem": "-----BEGIN CERTIFICATE-----", "/trust.jks": "", "/etc/kafka/secrets/store": "1" };
    const environment = { KAFKA_CERTIFICATE_PASSWORD: "s3cret", KAFKA_SSL_KEYSTORE_CREDENTIALS: "store" };
    expect(tlsOf({ lines: [...lines, "ssl.truststore.location=/trust.jks"], environment, files })).toMatchObject({
      keystore: { password: undefined, keyPassword: "s3cret" },
      truststore: { password: "s3cret" },
    });
  });

  test("Bitnami's users without passwords, where the listener has an entry of its own", () => {
    const environment = {
      KAFKA_CFG_LISTENERS: "SASL_PLAINTEXT://a:1",
      KAFKA_CFG_SASL_ENABLED_MECHANISMS: "PLAIN",
      KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG: `${PLAIN} required user_a="x";`,
      KAFKA_CFG_SASL_SERVER_AUTHN_ASYNC_ENABLE: "true",
      KAFKA_CLIENT_USERS: "a",
    };
    expect(plainOptionsOf({ environment })).toEqual({ user_a: "x" });
  });
});
