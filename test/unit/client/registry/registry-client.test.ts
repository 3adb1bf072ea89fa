import { expect, test } from "bun:test";
import type { HttpRequest } from "../../../../src/base/web.ts";
import type { KafkaClient } from "../../../../src/client/kafka-client.ts";
import { askOverHttp } from "../../../../src/client/registry/over-http.ts";
import { askOverKafka } from "../../../../src/client/registry/over-kafka.ts";
import { RegistryClient } from "../../../../src/client/registry/registry-client.ts";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import {
  describeClusterApi,
  newDescribeClusterRequest,
  newDescribeClusterResponse,
} from "../../../../src/protocol/messages/describe-cluster.ts";
import { answerError, SCHEMAS_CALL } from "../../../../src/protocol/registry-request.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { avro, TestRegistry } from "./test-registry.ts";

const answer = (value: unknown) => ({ status: 200, body: Buffer.from(JSON.stringify(value)) });

test("a subject with any characters is registered, listed and read", async () => {
  const { client } = new TestRegistry();
  const subject = "a/b c?ü#%";
  const { id } = await client.register(subject, avro("A", { a: "int" }));
  expect(await client.listSubjects()).toEqual([subject]);
  expect(await client.readVersion(subject, "latest")).toMatchObject({ subject, version: 1, id, schemaType: "AVRO", references: [] });
  await expect(client.readVersion("other", 1)).rejects.toMatchObject({ code: "subject-not-found", status: 404, errorCode: 40401 });
  await expect(client.register(subject, avro("A", { b: "int" }))).rejects.toMatchObject({ problems: [{ path: "A.b" }] });
});

test("a name that would vanish from a path is never sent", async () => {
  const { client, requests } = new TestRegistry();
  for (const name of ["", ".", ".."]) await expect(client.delete(name, 1)).rejects.toMatchObject({ code: "invalid-subject" });
  expect(requests).toEqual([]);
});

test("a request has the permissions of its connection", async () => {
  const { client, harness } = new TestRegistry({ "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:root" });
  await expect(client.register("a-value", avro("A", {}))).rejects.toMatchObject({ code: "forbidden" });
  harness.connection.principal = "User:root";
  expect(await client.register("a-value", avro("A", {}))).toMatchObject({ version: 1 });
});

test("a malformed tagged field gets an answer of 4xx", async () => {
  const { harness } = new TestRegistry();
  const { tag } = SCHEMAS_CALL.request.write({ method: "GET", target: "/", body: new Uint8Array() })[0]!;
  const texts = [
    "",
    "\n",
    "GET",
    "GET /",
    "GET subjects\n",
    "get /\n",
    "GET /\xff\n",
    "GET /%\n",
    "X /\n",
    "POST /subjects/a/versions\n\xff",
  ];
  for (const text of [...texts, `GET /${"a".repeat(3_000_000)}\n`]) {
    const request = newDescribeClusterRequest({ unknownTaggedFields: [{ tag, data: Buffer.from(text, "latin1") }] });
    expect([400, 405]).toContain(SCHEMAS_CALL.answer.read(await harness.callOverWire(describeClusterApi, 0, request))!.status);
  }
});

test("a broker that passes over the tag gives an error that names --schema-registry", async () => {
  const connection = { place: { host: "old", port: 9092 }, request: async () => newDescribeClusterResponse({}) };
  const kafka = { any: async () => connection, retrying: (body: () => unknown) => body() } as unknown as KafkaClient;
  await expect(new RegistryClient(askOverKafka(kafka)).listSubjects()).rejects.toMatchObject({
    message: "the broker at old:9092 has no schema registry",
    remedy: expect.stringContaining("--schema-registry"),
  });
});

test("a list is whole if the registry shortens pages, refuses large ones, or knows no pages", async () => {
  const all = Array.from({ length: 6_000 }, (_, index) => `s${index}`);
  const registries = [
    (offset: number, limit: number) => answer(all.slice(offset, offset + Math.min(limit, 700))),
    (offset: number, limit: number) => (limit > 100 ? answerError(413, "too large") : answer(all.slice(offset, offset + limit))),
    () => answer(all),
  ];
  for (const page of registries) {
    const client = new RegistryClient(async ({ target }) => {
      const query = new URLSearchParams(target.split("?")[1]);
      return page(Number(query.get("offset")), Number(query.get("limit")));
    });
    expect(await client.listSubjects()).toEqual(all);
  }
});

test("an answer of something else than a registry is named as such, and its text is escaped", async () => {
  const ask = (status: number, text: string) => new RegistryClient(async () => ({ status, body: Buffer.from(text) }), "X").listSubjects();
  await expect(ask(200, "<html>")).rejects.toThrow("the response of X is not JSON");
  await expect(ask(200, "[1]")).rejects.toThrow('the response of X has another shape at "0"');
  await expect(ask(302, "")).rejects.toThrow("X responds with status 302");
  await expect(ask(422, '{"error_code":42201,"message":"a\\u001b[2J"}')).rejects.toThrow("a\\x1b[2J");
});

test("over HTTP a failed read goes to the next URL, and a deletion is repeated only after a rate limit", async () => {
  const sent: string[] = [];
  const open = (statuses: number[]) => {
    const send = async ({ method, url }: HttpRequest) => {
      sent.push(`${method} ${new URL(url).host}`);
      const status = statuses.shift();
      if (status === 0) throw new Error("reset");
      return status === undefined ? answer([]) : answerError(status, "no");
    };
    const world = {
      send,
      clock: { sleep: async () => {} },
      random: new SeededRandom(1),
      requestTimeoutMs: 1,
      retries: 2,
      retryBackoffMs: 1,
    };
    return new RegistryClient(askOverHttp({ urls: ["http://a", "http://b"], readHeaders: async () => ({}), tls: undefined }, world));
  };
  expect(await open([0, 503]).listReferrers("s", 1)).toEqual([]);
  expect(sent.splice(0)).toEqual(["GET a", "GET b", "GET a"]);
  await expect(open([429, 0]).delete("s")).rejects.toMatchObject({ code: "registry-unreachable" });
  expect(sent.splice(0)).toEqual(["DELETE a", "DELETE a"]);
  await expect(open([0, 0, 0]).listReferrers("s", 1)).rejects.toThrow("http://a: reset");
});
