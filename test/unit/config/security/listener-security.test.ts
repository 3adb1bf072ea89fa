import { describe, expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import type { ListenerConfig } from "../../../../src/config/config.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";

const GIBIBYTE = 1024 ** 3;
const LISTENERS = [
  "listeners=PLAINTEXT://a:1,SSL://a:2,OUTSIDE://a:3",
  "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,OUTSIDE:SSL",
];

function load(...overrides: readonly string[]): readonly ListenerConfig[] {
  const input = { environment: {}, inMemory: true, memoryLimitBytes: GIBIBYTE, hostName: "here" };
  return loadConfig({ ...input, overrides: [...LISTENERS, ...overrides] }).config.listeners;
}

test("a listener's own settings come before the general ones", () => {
  const [plain, general, own] = load(
    "ssl.keystore.location=/general.pem",
    "ssl.key.password=a secret ",
    "listener.name.outside.ssl.keystore.location=/own.pem",
    "listener.name.outside.ssl.client.auth=required",
    "listener.name.outside.ssl.principal.mapping.rules=RULE:a/b/",
  );
  expect(plain?.security).toBeUndefined();
  expect(general?.security?.tls?.keystore.location).toBe("/general.pem");
  expect(general?.security?.tls?.clientAuth).toBe("none");
  expect(general?.security?.principalRules).toBe("DEFAULT");
  expect(own?.security?.tls?.keystore).toMatchObject({ location: "/own.pem", keyPassword: "a secret " });
  expect(own?.security?.tls?.clientAuth).toBe("required");
  expect(own?.security?.principalRules).toBe("RULE:a/b/");
});

describe("versions and cipher suites", () => {
  const versionsOf = (...settings: readonly string[]) => {
    const tls = load(...settings)[1]?.security?.tls;
    return [tls?.minVersion, tls?.maxVersion, tls?.ciphers];
  };
  const GCM = "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384";
  const ALL_OF_13 = "TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384,TLS_CHACHA20_POLY1305_SHA256";
  test.each([
    [[], ["TLSv1.2", "TLSv1.3", undefined]],
    [["ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1"], ["TLSv1.2", "TLSv1.2", undefined]],
    [["ssl.enabled.protocols=TLSv1.3"], ["TLSv1.3", "TLSv1.3", undefined]],
    [["ssl.protocol=TLSv1.2"], ["TLSv1.2", "TLSv1.2", undefined]],
    [[`ssl.cipher.suites=${GCM}`], ["TLSv1.2", "TLSv1.2", "ECDHE-RSA-AES256-GCM-SHA384"]],
    [[`ssl.cipher.suites=${ALL_OF_13}`], ["TLSv1.3", "TLSv1.3", undefined]],
    [[`ssl.cipher.suites=${GCM},${ALL_OF_13}`], ["TLSv1.2", "TLSv1.3", "ECDHE-RSA-AES256-GCM-SHA384"]],
  ])("%p", (settings, expected) => {
    expect(versionsOf(...settings)).toEqual(expected);
  });

  test.each([
    ["ssl.enabled.protocols=TLSv1.1"],
    ["ssl.enabled.protocols=TLSv1.4,TLSv1.3"],
    ["ssl.cipher.suites=TLS_AES_256_GCM_SHA384"],
    ["ssl.cipher.suites=TLS_RSA_WITH_RC4_128_MD5"],
  ])("%s cannot be obeyed", (setting) => {
    expect(() => load(setting)).toThrow(Trouble);
  });
});

test("SASL listeners wait for the login", () => {
  const listeners = "listeners=SASL_SSL://a:1";
  expect(() => load(listeners)).toThrow("invalid setting listeners");
});

describe("the HTTP listener", () => {
  const loadHttp = (...overrides: readonly string[]) =>
    loadConfig({ environment: {}, inMemory: true, memoryLimitBytes: GIBIBYTE, hostName: "here", overrides }).config.httpListener;

  test("has TLS where it is https, and asks for certificates by its own setting alone", () => {
    const general = ["ssl.keystore.location=/a.pem", "ssl.client.auth=required"];
    expect(loadHttp("http.listener=127.0.0.1:1", ...general)).toEqual({ host: "127.0.0.1", port: 1 });
    const secured = loadHttp("http.listener=https://127.0.0.1:1", ...general);
    expect([secured?.port, secured?.tls?.keystore.location, secured?.tls?.clientAuth]).toEqual([1, "/a.pem", "none"]);
    const own = loadHttp("http.listener=https://127.0.0.1:1", "listener.name.http.ssl.client.auth=required");
    expect(own?.tls?.clientAuth).toBe("required");
  });

  test("its own settings stop the start where they would not be obeyed", () => {
    expect(() => loadHttp("http.listener=127.0.0.1:1", "listener.name.http.ssl.client.auth=required")).toThrow(Trouble);
  });
});
