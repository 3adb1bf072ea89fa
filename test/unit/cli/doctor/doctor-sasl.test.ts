import { expect, test } from "bun:test";
import { checkTokenKeys } from "../../../../src/cli/doctor/doctor-sasl.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import { TokenMint } from "../../../support/token-issuer.ts";

test("the keys of each listener with OAUTHBEARER are read", async () => {
  const mint = new TokenMint();
  await mint.addKey("ES256");
  const own = (name: string, address: string) => `listener.name.${name}.sasl.oauthbearer.jwks.endpoint.url=https://${address}`;
  const { config } = loadConfig({
    environment: {},
    overrides: [
      "listeners=GOOD://:1,BAD://:2,PLAINTEXT://:3",
      "listener.security.protocol.map=GOOD:SASL_SSL,BAD:SASL_SSL,PLAINTEXT:PLAINTEXT",
      "sasl.enabled.mechanisms=OAUTHBEARER",
      "sasl.oauthbearer.expected.issuer=https://good",
      "sasl.oauthbearer.expected.audience=weir",
      own("good", "good"),
      own("bad", "bad"),
    ],
    inMemory: true,
    memoryLimitBytes: 1024 ** 3,
    hostName: "here",
  });
  const askWeb = async ({ url }: { readonly url: string }) => (url === "https://good" ? mint.keySet : "<html>");
  const rows = await checkTokenKeys(config, { askWeb });
  expect(rows.map(({ check, verdict }) => [check, verdict])).toEqual([
    ["token keys GOOD", "ok"],
    ["token keys BAD", "failed"],
  ]);
  expect(rows[0]?.detail).toBe("1 from https://good");
  expect(rows[1]?.remedy).toContain("sasl.oauthbearer.jwks.endpoint.url");
});
