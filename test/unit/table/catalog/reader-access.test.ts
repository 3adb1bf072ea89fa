import { expect, test } from "bun:test";
import { printReadPolicy } from "../../../../src/objectstore/s3/s3-vending.ts";
import { RENEW_BEFORE_MS, RETRY_AFTER_MS } from "../../../../src/table/catalog/reader-access.ts";
import { xml } from "../../../support/fake-s3.ts";
import { AWS_KEYS, useAwsKeys } from "../../support/aws-environment.ts";
import { CatalogRig } from "./catalog-rig.ts";
import { StandInCatalog, verifySignature } from "./outside-stand-in.ts";

const ROLE = "arn:aws:iam::123456789012:role/readers";
const FOLDER = "a/tables/orders-00000000-0000-4000-8000-000000000001";
const LOCATION = `s3://lake/${FOLDER}`;
const HOUR_MS = 3_600_000;

function start(server: StandInCatalog, credentialsRole: string | undefined) {
  const rig = new CatalogRig();
  const options = `?endpoint=${server.uri}&region=eu-north-1`;
  const { builtIn } = rig.start({ objectStore: `s3://lake/a${options}`, tableStore: `s3://lake/a/tables${options}`, credentialsRole });
  const sts = { isRefusing: false };
  server.intercept = (call) => {
    if (sts.isRefusing || verifySignature(call, AWS_KEYS.secret) !== `${AWS_KEYS.id}/eu-north-1/sts`)
      return xml(403, `<ErrorResponse><Error><Code>AccessDenied</Code><Message>no\n${AWS_KEYS.token}</Message></Error></ErrorResponse>`);
    const keys = `<AccessKeyId>LENT${server.calls.length}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>`;
    const lent = `<Credentials>${keys}<Expiration>${new Date(rig.clock.wallMs() + HOUR_MS).toISOString()}</Expiration></Credentials>`;
    return xml(200, `<AssumeRoleResponse><AssumeRoleResult>${lent}</AssumeRoleResult></AssumeRoleResponse>`);
  };
  const vendKey = async (principal = "User:ann") => (await builtIn.vendAccess(LOCATION, principal))["s3.access-key-id"];
  return { clock: rig.clock, builtIn, sts, vendKey };
}

test("without a role, readers get the way to the store and no credentials", async () => {
  using _ = useAwsKeys();
  await using server = new StandInCatalog();
  expect(await start(server, undefined).builtIn.vendAccess(LOCATION, "User:ann")).toEqual({
    "s3.endpoint": server.uri,
    "s3.path-style-access": "true",
    "s3.region": "eu-north-1",
    "client.region": "eu-north-1",
  });
  expect(server.calls).toEqual([]);
});

test("lent credentials only read the table's folder, and name the reader", async () => {
  using _ = useAwsKeys();
  await using server = new StandInCatalog();
  const { builtIn } = start(server, ROLE);
  const access = await builtIn.vendAccess(LOCATION, `User:CN=Zoë ${"x".repeat(100)}`);
  expect(access).toMatchObject({ "s3.access-key-id": "LENT1", "s3.session-token": "t", "s3.endpoint": server.uri });
  const form = Object.fromEntries(new URLSearchParams(server.calls[0]!.text));
  expect(form).toMatchObject({ Action: "AssumeRole", RoleArn: ROLE, RoleSessionName: "weir-User-CN=Zo--".padEnd(64, "x") });
  expect(JSON.parse(form.Policy!).Statement).toEqual([
    { Effect: "Allow", Action: "s3:GetObject", Resource: `arn:aws:s3:::lake/${FOLDER}/*` },
    { Effect: "Allow", Action: "s3:ListBucket", Resource: "arn:aws:s3:::lake", Condition: { StringLike: { "s3:prefix": `${FOLDER}/*` } } },
  ]);
  for (const other of ["s3://lake/a", "s3://lake/a/tables/*", `${LOCATION}/../..`])
    await expect(builtIn.vendAccess(other, "User:ann")).rejects.toMatchObject({ code: "table-outside-store" });
});

test("wildcards, variables and quotes in a folder stand for themselves", () => {
  const [read] = JSON.parse(printReadPolicy("aws-cn", "lake", 'a*?$"', true)).Statement;
  expect(read.Resource).toBe(`arn:aws-cn:s3:::lake/a\${*}\${?}\${$}"/*`);
});

test("credentials are kept until shortly before their end, and outlast a failed renewal", async () => {
  using _ = useAwsKeys();
  await using server = new StandInCatalog();
  const { clock, sts, vendKey } = start(server, ROLE);
  expect(await Promise.all([vendKey(), vendKey()])).toEqual(["LENT1", "LENT1"]);
  expect(await vendKey("User:bob")).toBe("LENT2");
  clock.standStill(HOUR_MS - RENEW_BEFORE_MS - 1);
  expect(await vendKey()).toBe("LENT1");
  clock.standStill(1);
  sts.isRefusing = true;
  expect([await vendKey(), await vendKey(), server.calls.length]).toEqual(["LENT1", "LENT1", 3]);
  clock.standStill(RENEW_BEFORE_MS);
  const refused = { code: "table-credentials-unavailable", retryable: true, message: expect.stringMatching(/AccessDenied: no$/) };
  await expect(vendKey()).rejects.toMatchObject(refused);
  sts.isRefusing = false;
  clock.standStill(RETRY_AFTER_MS);
  expect(await vendKey()).toBe("LENT5");
});
