/** The syntax of `az://`, the credentials of the environment, and the locations of outside catalogs. Nothing here makes a request. */
import { describe, expect, test } from "bun:test";
import type { Trouble } from "../../../../src/base/trouble.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import { parseAzureContainer } from "../../../../src/objectstore/azure/azure-container.ts";
import { chooseLogin } from "../../../../src/objectstore/azure/azure-login.ts";
import { findAccessEndMs, locateFolder, normalizeUri, pickAccess } from "../../../../src/objectstore/kinds/uri-kinds.ts";

const parse = (rest: string, environment = {}) => parseAzureContainer(rest, (expected) => new Error(expected), environment);
const toPlace = (text: string) => parseObjectStore(text, "a test");
const SAS = "sv=2020-12-06&se=2031-02-03T04%3A05%3A06Z&sig=c2VjcmV0";
const SAS_END_MS = Date.parse("2031-02-03T04:05:06Z");

/** The message and the remedy. */
function readRefusal(act: () => unknown): string {
  try {
    act();
  } catch (error) {
    return `${(error as Trouble).message} ${(error as Trouble).remedy}`;
  }
  throw new Error("it was accepted");
}

describe("the syntax", () => {
  test.each([
    ["box/a/b/?account=acme", {}, "https://acme.blob.core.windows.net"],
    ["box/a/b", { AZURE_STORAGE_ACCOUNT: "acme" }, "https://acme.blob.core.windows.net"],
    [
      "box/a/b?endpoint=https://acme.blob.core.chinacloudapi.cn/",
      { AZURE_STORAGE_ACCOUNT: "other" },
      "https://acme.blob.core.chinacloudapi.cn",
    ],
    [
      "box/a/b",
      { AZURE_STORAGE_CONNECTION_STRING: "AccountName=acme;EndpointSuffix=core.usgovcloudapi.net" },
      "https://acme.blob.core.usgovcloudapi.net",
    ],
    ["box/a/b", { AZURE_STORAGE_CONNECTION_STRING: "BlobEndpoint=http://127.0.0.1:1/acme;AccountName=acme;" }, "http://127.0.0.1:1/acme"],
    [
      "box/a/b?account=acme",
      { AZURE_STORAGE_CONNECTION_STRING: "AccountName=other;BlobEndpoint=http://127.0.0.1:1" },
      "https://acme.blob.core.windows.net",
    ],
  ])("%s with %j", (rest, environment, endpoint) => {
    expect(parse(rest, environment)).toEqual({ account: "acme", container: "box", prefix: "a/b", endpoint });
  });

  test.each([
    ["box", "AZURE_STORAGE_ACCOUNT"],
    ["Box?account=acme", "container name"],
    ["a--b?account=acme", "container name"],
    ["box//a?account=acme", "empty part"],
    ["box?account=a.b", "account name"],
    ["box?account=acme&account=other", "each option once"],
    ["box?account=acme&region=westeurope", "region is not an option"],
    ["box?account=acme&endpoint=acme.blob.core.windows.net", "begins with http"],
    ["box?account=acme&endpoint=https://other.blob.core.windows.net", "same account"],
    ["box?endpoint=https://acme.dfs.core.windows.net", "blob endpoint"],
    ["box?endpoint=https://acme.blob.core.windows.net/box", "no path"],
  ])("%s is refused", (rest, expected) => expect(() => parse(rest)).toThrow(expected));

  test.each([
    "https://acme.blob.core.windows.net/box/a/b",
    `https://acme.blob.core.windows.net/box/a/b?${SAS}`,
    "abfss://box@acme.dfs.core.windows.net/a/b/",
    "wasbs://box@acme.blob.core.windows.net/a/b",
    "az://acme.blob.core.windows.net/box/a/b",
  ])("%s gets the right form", (text) => {
    const refusal = readRefusal(() => toPlace(text));
    expect(refusal).toEndWith("must be az://box/a/b?account=acme");
    expect(refusal).not.toContain("c2VjcmV0");
  });

  test.each([
    `az://box?account=acme&${SAS}`,
    "az://box?account=acme&key=c2VjcmV0",
    "az://box?account=acme&sas=c2VjcmV0",
    "az://acme:c2VjcmV0@box",
    "az://box?account=acme&endpoint=https://acme:c2VjcmV0@example.org",
    "az://box?account=acme&endpoint=https://example.org?sig=c2VjcmV0",
  ])("%s is refused without its secret", (text) => {
    const refusal = readRefusal(() => toPlace(text));
    expect(refusal).toContain("AZURE_STORAGE_SAS_TOKEN");
    expect(refusal).not.toContain("c2VjcmV0");
  });

  test.each([
    ["box?account=acme-secondary", {}],
    ["box?account=acme&endpoint=https://ACME-Secondary.blob.core.windows.net", {}],
    ["box?account=acme&endpoint=http://127.0.0.1:1/acme-secondary", {}],
    ["box", { AZURE_STORAGE_CONNECTION_STRING: "AccountName=acme;BlobEndpoint=https://acme-secondary.blob.core.windows.net" }],
  ])("%s with %j is refused", (rest, environment) => expect(() => parse(rest, environment)).toThrow("primary endpoint"));
});

describe("the credentials", () => {
  const application = { AZURE_TENANT_ID: "tenant", AZURE_CLIENT_ID: "client" };

  test.each([
    [
      { ...application, AZURE_CLIENT_SECRET: "s", AZURE_STORAGE_KEY: "a2V5\n" },
      { kind: "key", key: Buffer.from("key") },
    ],
    [{ AZURE_STORAGE_SAS_TOKEN: `?${SAS}` }, { kind: "sas", query: SAS, endMs: SAS_END_MS }],
    [{ AZURE_STORAGE_SAS_TOKEN: `${SAS}&ske=2030-01-01` }, { endMs: Date.parse("2030-01-01") }],
    [{ AZURE_STORAGE_CONNECTION_STRING: "AccountName=acme;AccountKey=a2V5cw==" }, { kind: "key", key: Buffer.from("keys") }],
    [{ AZURE_STORAGE_CONNECTION_STRING: `BlobEndpoint=https://acme.blob.core.windows.net/;SharedAccessSignature=${SAS}` }, { query: SAS }],
    [{ AZURE_STORAGE_ACCOUNT: "other", AZURE_STORAGE_SAS_TOKEN: SAS }, { kind: "managed" }],
    [
      { ...application, AZURE_CLIENT_SECRET: "s", AZURE_FEDERATED_TOKEN_FILE: "/token" },
      { kind: "secret", secret: "s" },
    ],
    [
      { ...application, AZURE_FEDERATED_TOKEN_FILE: "/token", AZURE_STORAGE_KEY: "" },
      { kind: "workload", path: "/token" },
    ],
    [application, { kind: "managed", clientId: "client" }],
  ])("of %j", (environment, login) => expect(chooseLogin("acme", environment)).toMatchObject(login));

  test.each([
    [{ AZURE_STORAGE_KEY: "c2VjcmV0!" }, "not Base64"],
    [{ AZURE_STORAGE_SAS_TOKEN: `https://acme.blob.core.windows.net/box?${SAS}` }, "after the question mark"],
    [{ AZURE_STORAGE_KEY: "c2VjcmV0", AZURE_STORAGE_SAS_TOKEN: SAS }, "only one"],
    [{ AZURE_STORAGE_CONNECTION_STRING: "c2VjcmV0" }, "neither AccountKey"],
    [{ AZURE_CLIENT_SECRET: "c2VjcmV0" }, "AZURE_TENANT_ID"],
  ])("%j is refused without its secret", (environment, expected) => {
    const refusal = readRefusal(() => chooseLogin("acme", environment));
    expect(refusal).toContain(expected);
    expect(refusal).not.toContain("c2VjcmV0");
  });
});

describe("a table's location", () => {
  const own = toPlace("az://box/tables?account=acme&endpoint=http://127.0.0.1:1/acme");
  const HOST = "lake.dfs.core.windows.net";
  const locate = (uri: string, access = {}) => locateFolder(normalizeUri(uri), pickAccess(access), own);

  test("in table.store is one that readers know", () => {
    expect(toPlace("az://box/a?account=acme")).toMatchObject({ uri: "abfss://box@acme.dfs.core.windows.net/a", server: undefined });
    expect(own.access).toEqual({
      "adls.account-name": "acme",
      "adls.connection-string.acme.dfs.core.windows.net": "http://127.0.0.1:1/acme",
    });
  });

  test("of the broker's account is at its endpoint, and that of another account at Azure", () => {
    expect(locate("abfs://other@acme.dfs.core.windows.net/a/b")).toMatchObject({
      place: { name: "az://other", server: "127.0.0.1:1" },
      folder: "a/b",
    });
    expect(locate(`abfss://box@${HOST}/a b`)).toMatchObject({ place: { uri: `abfss://box@${HOST}/a b`, server: undefined }, folder: "" });
  });

  test.each([`adls.sas-token.${HOST}`, "adls.sas-token.lake", "adls.sas-token"])("takes the catalog's %s", (name) => {
    expect(locate("wasbs://box@lake.blob.core.windows.net/a", { [name]: SAS }).login).toContain(SAS);
    expect(findAccessEndMs(pickAccess({ [name]: SAS }))).toBe(SAS_END_MS);
  });

  test("takes no SAS of another account, and the end that the catalog states", () => {
    expect(locate(`abfss://box@${HOST}/a`, { "adls.sas-token.other.dfs.core.windows.net": SAS }).login).not.toContain(SAS);
    expect(findAccessEndMs(pickAccess({ [`adls.sas-token.${HOST}`]: SAS, [`adls.sas-token-expires-at-ms.${HOST}`]: "77" }))).toBe(77);
    expect(findAccessEndMs(own.access)).toBeUndefined();
  });

  test("never gets the broker's credentials sent to a host that the catalog names", () => {
    const endpoint = { [`adls.connection-string.${HOST}`]: "http://127.0.0.1:2/lake" };
    expect(() => locate(`abfss://box@${HOST}/a`, endpoint)).toThrow("credentials from the catalog");
    expect(locate(`abfss://box@${HOST}/a`, { ...endpoint, "adls.sas-token": SAS }).place.server).toBe("127.0.0.1:2");
    for (const host of ["lake.dfs.core.example.org", `${HOST}.example.org`, "lake-secondary.dfs.core.windows.net"]) {
      expect(() => locate(`abfss://box@${host}/a`)).toThrow("Weir needs abfss://CONTAINER@ACCOUNT");
    }
  });
});
