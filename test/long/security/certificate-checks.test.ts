/**
 * The executable checks the certificate of every server that it connects to, whatever the environment says, and each can have a private
 * authority. All servers are stand-ins on loopback, whose certificate an intermediate authority has signed.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync } from "node:fs";
import { FakeS3 } from "../../support/fake-s3.ts";
import { getFreePorts } from "../../support/ports.ts";
import { hasStoreTools, noStoreTools, StoreFiles } from "../../support/store-files.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";
import { runTool } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

type Environment = Readonly<Record<string, string>>;

const NO_CHECK = { NODE_TLS_REJECT_UNAUTHORIZED: "0" };
const KEYS = { AWS_ACCESS_KEY_ID: "key", AWS_SECRET_ACCESS_KEY: "secret" };
const START_URL = "https://localhost/start";
const OAUTH_MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";

const files = new StoreFiles("certificate-checks");
afterAll(() => files[Symbol.dispose]());

/** Nothing of this machine's own: no credentials, authorities or proxies, and no instance metadata. */
function run(args: readonly string[], environment: Environment) {
  const variables = Object.entries({ HOME: files.path, AWS_EC2_METADATA_DISABLED: "true", WEIR_CLOUD: "none", ...environment });
  return runTool(["env", "-i", ...variables.map((pair) => pair.join("=")), weirExecutable, ...args], { cwd: files.path });
}

/** Reads the bucket once, and ends because it holds no cluster. */
async function readBucket(s3: FakeS3, environment: Environment): Promise<string> {
  const store = `object.store=s3://bucket/weir?region=us-east-1&endpoint=${s3.endpoint}&pathStyle=true`;
  const { stdout, stderr } = await run(["audit", "--override", store], environment);
  return stdout + stderr;
}

/** Answers as STS, SSO and a container's endpoint do. */
function serveCredentials() {
  const expiration = new Date(Date.now() + 3_600_000);
  const fields = { AccessKeyId: "granted", SecretAccessKey: "secret", SessionToken: "token", Expiration: expiration.toISOString() };
  const xml = Object.entries(fields).map(([name, value]) => `<${name}>${value}</${name}>`);
  const role = { accessKeyId: "granted", secretAccessKey: "secret", sessionToken: "token", expiration: expiration.getTime() };
  const seen: string[] = [];
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: files.identity("server"),
    fetch: ({ method, url }) => {
      seen.push(url);
      if (method === "GET") return Response.json({ ...fields, Token: "token", roleCredentials: role });
      const result = `<AssumeRoleWithWebIdentityResult><Credentials>${xml.join("")}</Credentials></AssumeRoleWithWebIdentityResult>`;
      return new Response(`<AssumeRoleWithWebIdentityResponse>${result}</AssumeRoleWithWebIdentityResponse>`);
    },
  });
  return { url: server.url.origin, seen, [Symbol.asyncDispose]: () => server.stop(true) };
}

function writeSsoProfile(): Environment {
  mkdirSync(files.file(".aws/sso/cache"), { recursive: true });
  const token = { accessToken: "token", expiresAt: new Date(Date.now() + 3_600_000).toISOString() };
  files.write(`.aws/sso/cache/${createHash("sha1").update(START_URL).digest("hex")}.json`, JSON.stringify(token));
  files.write(".aws/config", `[profile sso]\nsso_start_url=${START_URL}\nsso_region=us-east-1\nsso_account_id=1\nsso_role_name=weir\n`);
  return { AWS_PROFILE: "sso" };
}

describe.skipIf(!hasWeir || !hasStoreTools)(`certificates of servers (skipped if ${weirMissing}; ${noStoreTools})`, () => {
  beforeAll(() => {
    files.issue("root", { isAuthority: true });
    files.issue("middle", { by: "root", isAuthority: true });
    files.issue("sibling", { by: "root", isAuthority: true });
    files.issue("server", { by: "middle" });
    files.importCertificate("middle", "trust.jks");
    files.importKey("server", "server.jks");
  }, 300_000);

  test.concurrent("S3", async () => {
    await using s3 = new FakeS3(files.identity("server"));
    expect(await readBucket(s3, { ...KEYS, ...NO_CHECK, AWS_CA_BUNDLE: "nowhere" })).toContain("AWS_CA_BUNDLE=nowhere cannot be used");
    const refusals = [{}, { AWS_CA_BUNDLE: "sibling.pem" }].map((more) => readBucket(s3, { ...KEYS, ...NO_CHECK, ...more }));
    for (const said of await Promise.all(refusals)) expect(said).toContain("set AWS_CA_BUNDLE or NODE_EXTRA_CA_CERTS");
    expect(s3.requests).toEqual([]);
    const trusting = [
      { AWS_CA_BUNDLE: "middle.pem", BUN_CONFIG_VERBOSE_FETCH: "curl" },
      { NODE_EXTRA_CA_CERTS: "root.pem" },
      { AWS_CA_BUNDLE: "sibling.pem", NODE_EXTRA_CA_CERTS: "root.pem" },
      { AWS_CA_BUNDLE: "sibling.pem", SSL_CERT_FILE: "root.pem" },
    ];
    for (const environment of trusting) {
      s3.requests.length = 0;
      expect(await readBucket(s3, { ...KEYS, ...environment })).not.toContain("AWS4-HMAC-SHA256");
      expect(s3.requests).not.toEqual([]);
    }
  });

  const sources: readonly (readonly [string, (url: string) => Environment, Environment])[] = [
    [
      "STS",
      () => ({ AWS_ROLE_ARN: "arn:aws:iam::1:role/weir", AWS_WEB_IDENTITY_TOKEN_FILE: files.write("identity", "token") }),
      { AWS_CA_BUNDLE: "middle.pem" },
    ],
    ["SSO", writeSsoProfile, { AWS_CA_BUNDLE: "middle.pem" }],
    ["a container's endpoint", (url) => ({ AWS_CONTAINER_CREDENTIALS_FULL_URI: url }), { NODE_EXTRA_CA_CERTS: "root.pem" }],
  ];
  test.concurrent.each(sources)("credentials from %s", async (_, describeSource, trust) => {
    await using s3 = new FakeS3();
    await using source = serveCredentials();
    const environment = { AWS_ENDPOINT_URL: source.url, ...describeSource(source.url) };
    const said = await readBucket(s3, { ...environment, ...NO_CHECK });
    expect([source.seen, s3.requests]).toEqual([[], []]);
    expect(said).toContain("NODE_EXTRA_CA_CERTS");
    await readBucket(s3, { ...environment, ...trust });
    expect(s3.requests[0]?.headers.get("authorization")).toContain("Credential=granted/");
  });

  test.concurrent("the JWKS server, the token endpoint and a broker with JKS stores", async () => {
    await using issuer = await TokenIssuer.start(files.identity("server"));
    const [port = 0, untrusting = 0] = getFreePorts(2);
    const middle = 'ssl.truststore.location="trust.jks"';
    await using weir = await WeirProcess.start({
      folder: files.path,
      environment: NO_CHECK,
      isImpaired: true,
      settings: {
        listeners: `GOOD://127.0.0.1:${port},BAD://127.0.0.1:${untrusting}`,
        "listener.security.protocol.map": "GOOD:SASL_SSL,BAD:SASL_SSL",
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": issuer.keysUrl,
        "sasl.oauthbearer.expected.issuer": issuer.name,
        "sasl.oauthbearer.expected.audience": issuer.audience,
        "listener.name.good.oauthbearer.sasl.jaas.config": `${OAUTH_MODULE} ${middle};`,
        "ssl.keystore.location": "server.jks",
        "ssl.keystore.password": "store-secret",
      },
    });
    expect(weir.log()).toMatch(/config\.warning.*is ignored.*AWS_CA_BUNDLE.*NODE_TLS_REJECT_UNAUTHORIZED/);
    await weir.waitForLog("oauth.keys-failed");
    expect(weir.log().match(/oauth\.keys-failed.*/g)).toEqual([expect.stringMatching(/listener=BAD.*ssl\.truststore\.location/)]);

    const listTopics = (brokerTrust: string, issuerTrust: string, more: Environment = {}) => {
      const properties = [
        "security.protocol=SASL_SSL",
        `ssl.truststore.location=${brokerTrust}`,
        "sasl.mechanism=OAUTHBEARER",
        `sasl.jaas.config=${OAUTH_MODULE} clientId="alice" clientSecret="${issuer.clientSecret}" ${issuerTrust};`,
        `sasl.oauthbearer.token.endpoint.url=${issuer.tokenUrl}`,
        "retries=0",
      ];
      const args = properties.flatMap((property) => ["--command-property", property]);
      return run(["topic", "list", "--bootstrap-server", `127.0.0.1:${port}`, ...args], { ...NO_CHECK, ...more });
    };
    expect(await listTopics("trust.jks", middle)).toMatchObject({ exitCode: 0 });
    expect((await listTopics("trust.jks", "")).stderr).toContain("name the issuer's authority");
    // A trust store replaces the system's authorities, for which these variables stand.
    const system = { NODE_EXTRA_CA_CERTS: "root.pem", SSL_CERT_FILE: "root.pem" };
    expect(await listTopics("trust.jks", "", system)).toMatchObject({ exitCode: 0 });
    expect((await listTopics("sibling.pem", middle, system)).stderr).toContain("ssl.truststore.location");
    expect((await listTopics("trust.jks", 'ssl.truststore.location="sibling.pem"', system)).stderr).toContain(
      "name the issuer's authority",
    );
  });

  test.concurrent("weir doctor reads the stores of the HTTPS listener too", async () => {
    const settings = ["listeners=PLAINTEXT://127.0.0.1:0", "http.listener=https://127.0.0.1:0", "wal=memory:", "object.store=memory:"];
    const overrides = [...settings, "ssl.keystore.location=server.jks"].flatMap((setting) => ["--override", setting]);
    const { stdout } = await run(["doctor", ...overrides], NO_CHECK);
    expect(stdout).toMatch(/certificate HTTP +failed .*ssl\.keystore\.password is wrong or missing/);
    expect(stdout).toContain("NODE_TLS_REJECT_UNAUTHORIZED");
  });

  test.concurrent("options of the runtime that would weaken TLS are refused", async () => {
    for (const option of ["--tls-keylog=secrets", "--tls-min-v1.0"]) {
      const { exitCode, stderr } = await run(["--version"], { BUN_OPTIONS: option });
      expect([exitCode, stderr]).toEqual([2, expect.stringContaining(`BUN_OPTIONS has ${option.split("=")[0]}`)]);
    }
    expect(existsSync(files.file("secrets"))).toBe(false);
  });
});
