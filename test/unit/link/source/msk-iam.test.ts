/** MSK's IAM login, against a stand-in that computes the signature again with the AWS SDK's signer. Not run on the real service. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { readIamToken, signIamToken } from "../../../support/iam-tokens.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { setVariables } from "../../../support/variables.ts";
import { SourceRig, troubleOf } from "./fake-source.ts";

const KEYS = { accessKeyId: "AKIDEXAMPLE", secretAccessKey: "secret/key", sessionToken: "a+session/token=(1)" };
const VARIABLES = {
  AWS_ACCESS_KEY_ID: KEYS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: KEYS.secretAccessKey,
  AWS_SESSION_TOKEN: KEYS.sessionToken,
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_PROFILE: undefined,
};
const HOST = "b-1.demo.c2.kafka.eu-west-1.amazonaws.com";
const IAM = "sasl.mechanism=AWS_MSK_IAM\nsasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required";
const FILES = [
  `${IAM};\nsasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler`,
  "sasl.mechanism=OAUTHBEARER\nsasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;\n" +
    "sasl.login.callback.handler.class=software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler",
];

let variables: Disposable;
beforeAll(() => {
  variables = setVariables(VARIABLES);
});
afterAll(() => variables[Symbol.dispose]());

function open(rig: SourceRig, host: string, login: string) {
  rig.files.set("/links/msk.properties", `bootstrap.servers=${host}\nsecurity.protocol=SASL_SSL\n${login}`);
  return rig.sources.open({ name: "msk", from: null });
}

async function expectSigned(login: string | undefined, region: string, wallMs: number): Promise<void> {
  expect(readIamToken(login ?? "")).toEqual(await signIamToken(KEYS, region, wallMs));
}

test.each(FILES)("each login has a newly signed token for the region of the brokers (%#)", async (file) => {
  const rig = new SourceRig();
  const client = open(rig, HOST, file);
  for (const login of [0, 1]) {
    await client.any();
    await expectSigned(rig.at(HOST).logins[login], "eu-west-1", rig.clock.wallMs());
    rig.endConnections();
    await rig.clock.advance(3_600_000);
  }
});

test("another host name needs the region, and a role in the JAAS entry is not ignored", async () => {
  const rig = new SourceRig();
  expect((await troubleOf(() => open(rig, "kafka", `${IAM};`))).message).toContain("needs a region");
  expect((await troubleOf(() => open(rig, HOST, `${IAM} awsRoleArn="arn";`))).message).toContain("awsRoleArn");
  await open(rig, "kafka", `${IAM};\nsasl.aws.region=us-east-2`).any();
  await expectSigned(rig.at("kafka").logins[0], "us-east-2", rig.clock.wallMs());
});

test("a role's session has a fixed name, so that a renewed login is the same principal", async () => {
  const names: (string | null)[] = [];
  await using sts = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const form = new URLSearchParams(await request.text());
      names.push(form.get("RoleSessionName"));
      if (names.length > 3) return new Response("<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", { status: 403 });
      const keys = "<AccessKeyId>A</AccessKeyId><SecretAccessKey>S</SecretAccessKey><SessionToken>T</SessionToken>";
      const action = form.get("Action");
      return new Response(`<${action}Response><${action}Result><Credentials>${keys}</Credentials></${action}Result></${action}Response>`);
    },
  });
  using folder = new TemporaryFolder("msk");
  const [config, token] = [join(folder.path, "config"), join(folder.path, "token")];
  const role = "role_arn=arn:aws:iam::111122223333:role/link";
  const profiles = {
    keys: "aws_access_key_id=A\naws_secret_access_key=S",
    role: `${role}\nsource_profile=keys`,
    web: `${role}\nweb_identity_token_file=${token}`,
    named: `${role}\nsource_profile=keys\nrole_session_name=mine`,
  };
  writeFileSync(token, "token");
  writeFileSync(
    config,
    Object.entries(profiles).reduce((text, [name, lines]) => `${text}[profile ${name}]\n${lines}\n`, ""),
  );
  using _ = setVariables({
    AWS_ACCESS_KEY_ID: undefined,
    AWS_CONFIG_FILE: config,
    AWS_SHARED_CREDENTIALS_FILE: join(folder.path, "none"),
    AWS_ENDPOINT_URL_STS: sts.url.origin,
    AWS_ROLE_SESSION_NAME: undefined,
  });
  for (const profile of ["role", "web", "named"]) await open(new SourceRig(), HOST, `${IAM} awsProfileName="${profile}";`).any();
  expect(names).toEqual(["weir", "weir", "mine"]);
  const denied = await troubleOf(() => open(new SourceRig(), HOST, `${IAM} awsProfileName="role";`).any());
  expect(denied.remedy).toContain("trust policy");
});

test("a changed key is read after a denied login", async () => {
  const rig = new SourceRig();
  const client = open(rig, HOST, `${IAM};`);
  await client.any();
  using _ = setVariables({ AWS_ACCESS_KEY_ID: "AKIDNEW" });
  rig.at(HOST).accepts = (login) => JSON.stringify(readIamToken(login)).includes("AKIDNEW");
  rig.endConnections();
  await rig.clock.advance(60_000);
  expect((await troubleOf(() => client.any())).message).toContain("login");
  await rig.clock.advance(60_000);
  await client.any();
});
