import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { askToken, findTokenSource } from "../../../../src/objectstore/gcs/gcs-tokens.ts";
import { vendGcsCredentials } from "../../../../src/objectstore/gcs/gcs-vending.ts";
import type { SourceError } from "../../../../src/objectstore/http/credential-source.ts";
import { GoogleTokens } from "../../../support/clouds/google-tokens.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";

const TYPES = ["service_account", "authorized_user", "external_account", "impersonated_service_account"] as const;
const clock = new SystemClock();
let tokens: GoogleTokens;

beforeEach(() => {
  tokens = new GoogleTokens();
});
afterEach(() => tokens[Symbol.dispose]());

const ask = (path: string, last = {}) => askToken({ kind: "file", path }, clock, last);
const failureOf = (path: string) =>
  ask(path).then(
    () => expect.unreachable(),
    (error: SourceError) => error,
  );

test("the sources come in Google's order, and an emulator gets only those that are named", () => {
  using home = new TemporaryFolder("home");
  const [google, emulator, environment] = [{ endpoint: undefined }, { endpoint: "http://127.0.0.1:1" }, { HOME: home.path }];
  expect(findTokenSource(google, environment)?.kind).toBe("metadata");
  const path = join(home.path, ".config/gcloud/application_default_credentials.json");
  mkdirSync(join(path, ".."), { recursive: true });
  writeFileSync(path, "{}");
  expect(findTokenSource(google, environment)).toEqual({ kind: "file", path });
  expect(findTokenSource(google, { ...environment, GOOGLE_APPLICATION_CREDENTIALS: "/key" })).toEqual({ kind: "file", path: "/key" });
  expect(findTokenSource(emulator, environment)).toBeUndefined();
});

test.each([...TYPES])("a file of the type %s gives a token with its lifetime", async (type) => {
  tokens.lifetimeSeconds = 1_200;
  const { token, lifetimeMs } = await ask(tokens.writeFile(type));
  expect([token, Math.round(lifetimeMs / 600_000)]).toEqual([[...tokens.issued.keys()].at(-1)!, 2]);
});

test.each([...TYPES])("Google's library does not retry a failed token request for credentials of type %s", async (type) => {
  tokens.intercept = () => new Response("busy", { status: 503 });
  expect(await failureOf(tokens.writeFile(type))).toMatchObject({
    fault: "unavailable",
    message: expect.stringContaining("returned 503 busy"),
  });
  expect(tokens.requests.length).toBe(1);
});

test("a rotated key is used at once, and the last one while the file is half written or missing", async () => {
  const last = {};
  const path = tokens.writeFile("service_account");
  await ask(path, last);
  tokens.writeFile("service_account");
  await ask(path, last);
  writeFileSync(path, '{"type":"serv');
  await ask(path, last);
  rmSync(path);
  await ask(path, last);
  expect(tokens.issued.size).toBe(4);
});

test("a refusal names the cause and the remedy, and no secret that the service repeats", async () => {
  const failure = await failureOf(tokens.writeFile("authorized_user", { refresh_token: "1//hush", client_secret: "hush-of-client" }));
  expect([failure.fault, failure.cause]).toEqual(["denied", undefined]);
  expect(`${failure.message} ${failure.remedy}`).toMatch(/^(?!.*hush).*invalid_grant: Refused .*application-default login/);
});

test("a file that cannot be used is named with the cause, and nothing is sent", async () => {
  const cases: readonly (readonly [() => string, string])[] = [
    [() => '{"private_key":"hush"}', "a key instead of a path"],
    [() => "/no/such/key.json", "cannot be read (ENOENT)"],
    [() => import.meta.path, "is not a JSON object"],
    [() => tokens.writeFile("authorized_user", { type: undefined }), "lacks the field type"],
    [() => tokens.writeFile("authorized_user", { type: "hush" }), "not supported"],
    [() => tokens.writeFile("authorized_user", { type: "service_account", client_email: "a@b", private_key: "hush" }), "gave no token"],
    [() => tokens.writeFile("external_account", { credential_source: { executable: { command: "/bin/false" } } }), "kind executable"],
  ];
  for (const [write, cause] of cases) {
    const { message, fault } = await failureOf(write());
    expect([message, fault, message.includes("hush")]).toEqual([expect.stringContaining(cause), "missing", false]);
  }
  expect(tokens.requests).toEqual([]);
});

test("a reader's token is limited to one folder, and is not the broker's", async () => {
  const named = { bucket: "lake", prefix: "tables", endpoint: tokens.url, userProject: undefined };
  const request = { role: "roles/storage.objectViewer", folder: 'a"b', principal: "User:vera" };
  const vend = () => vendGcsCredentials(named, request, { clock, environment: { GCE_METADATA_HOST: tokens.host } });
  expect(await vend()).toMatchObject({ access: { "gcs.oauth2.token": "ya29.token-2" }, lifetimeMs: 3_600_000 });
  const expression = [
    String.raw`resource.name.startsWith("projects/_/buckets/lake/objects/tables/a\"b/")`,
    String.raw`api.getAttribute("storage.googleapis.com/objectListPrefix", "").startsWith("tables/a\"b/")`,
  ].join(" || ");
  const rule = {
    availableResource: "//storage.googleapis.com/projects/_/buckets/lake",
    availablePermissions: ["inRole:roles/storage.objectViewer"],
    availabilityCondition: { expression },
  };
  expect(tokens.boundaries).toEqual([{ accessBoundary: { accessBoundaryRules: [rule] } }]);
  tokens.intercept = () => void tokens.issued.clear();
  await expect(vend()).rejects.toMatchObject({ code: "table-credentials-unavailable", message: expect.not.stringContaining("ya29") });
});
