/** Requests that are written wrongly. None of them may change more than was meant. */
import { afterAll, beforeAll, expect } from "bun:test";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../../support/weir-process.ts";

const folder = new TemporaryFolder("console-mistakes");
const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
const LINES = { "content-type": "application/x-ndjson" };
let weir: WeirProcess;

/** A body that is no text or bytes is sent as JSON. */
async function call(request: string, given?: object | string, headers: Record<string, string> = { "content-type": "application/json" }) {
  const [method = "", path] = request.split(" ");
  const body = given === undefined ? null : typeof given === "string" || given instanceof Buffer ? given : JSON.stringify(given);
  const answer = await fetch(`http://${weir.host}:${weir.httpPort}/api/v1${path}`, { method, headers, body });
  return { status: answer.status, ...JSON.parse((await answer.text()) || "{}") };
}

const refusal = (words: string) => ({ status: 400, message: expect.stringContaining(words) });

beforeAll(async () => {
  if (!hasWeir) return;
  weir = await WeirProcess.start({ folder: folder.path, settings: { "log.retention.hours": "48" } });
  await call("POST /topics", { name: "orders", settings: { "retention.ms": "-1" } });
  const ages = [100, 100, 100, 50, 0].map((hours) => JSON.stringify({ key: "k", value: "v", timestamp: Date.now() - hours * 3_600_000 }));
  await call("POST /topics/orders/records", ages.join("\n"), LINES);
  await call("PUT /groups/billing/offsets", { offsets: [{ topic: "orders", partition: 0, offset: "1" }] });
}, 300_000);

afterAll(async () => {
  await weir?.kill();
  folder[Symbol.dispose]();
});

check("a deletion with a parameter or a body that it does not know deletes nothing", async () => {
  await call("POST /topics", { name: "kept" });
  expect(await call("DELETE /topics/kept?dryRun=true")).toMatchObject({ ...refusal('unknown parameter "dryRun"'), field: "dryRun" });
  expect(await call("DELETE /topics/kept", { dryRun: true })).toMatchObject(refusal('unknown field "dryRun"'));
  expect(await call("DELETE /topics/kept", "dryRun=true")).toMatchObject(refusal("takes no body"));
  expect(await call("DELETE /topics/kept?_=17", {})).toEqual({ status: 204 });
});

check("an unknown field is refused at any depth with the nearest name, unless it begins with an underscore", async () => {
  const reset = (fields: object) => call("POST /groups/billing/reset", { to: { kind: "latest" }, ...fields });
  expect(await reset({ topic: [{ name: "orders" }] })).toMatchObject(refusal("did you mean topics?"));
  expect(await reset({ topics: [{ name: "orders", partition: [0] }] })).toMatchObject({ status: 400, field: "topics.0.partition" });
  expect(await reset({ to: { kind: "latest", offset: "1" } })).toMatchObject({ status: 400, field: "to.offset" });
  expect(await reset({ _note: 1, topics: [{ name: "orders", _id: 2 }] })).toMatchObject({ status: 200, dryRun: true });
  expect(await call("POST /groups/billing/reset?dryRun=true", {})).toMatchObject({ status: 400, remedy: "send dryRun in the body" });
  expect(await call("POST /topics", Buffer.from('{"name":"t","settings":{"weir.zone":"\xfc"}}', "latin1"))).toMatchObject(
    refusal("not UTF-8"),
  );
});

check("records are neither read nor written with input that would be ignored", async () => {
  await call("POST /topics", { name: "notes", partitions: 2 });
  expect(await call("GET /topics/orders/records?key=2")).toMatchObject({ status: 400, remedy: expect.stringContaining("filterIn") });
  expect(await call("GET /topics/orders/records?partition=0")).toMatchObject(refusal("did you mean partitions?"));
  expect(await call("POST /topics/notes/records", "v", { "weir-partiton": "1" })).toMatchObject(refusal("did you mean weir-partition?"));
  expect(await call("POST /topics/notes/records?key=a", "v", { "weir-key": "b" })).toMatchObject(refusal("differ"));
  expect(await call("POST /topics/notes/records", '{"value":1,"header":[]}', LINES)).toMatchObject(refusal("did you mean headers?"));
  expect(await call("POST /topics/notes/records", '\uFEFF{"value":1,"_id":7}\r\n', LINES)).toMatchObject({ status: 200 });
});

check("every route refuses a parameter that it does not know", async () => {
  const { paths } = await call("GET /openapi.json");
  const requests = Object.entries<object>(paths).flatMap(([path, routes]) =>
    Object.keys(routes).map((method) => `${method.toUpperCase()} ${path.replace(/\{\w+\}/g, "0")}?bogus=1`),
  );
  expect(requests.length).toBeGreaterThan(40);
  for (const request of requests) expect({ request, ...(await call(request)) }).toMatchObject({ request, status: 400, field: "bogus" });
});

check("a setting takes units, and a dry run counts the records that a change deletes", async () => {
  const patch = (settings: object, dryRun = true) => call("PATCH /topics/orders/settings", { settings, dryRun });
  expect((await patch({ "retention.ms": "3 days" })).loss).toEqual({ isCounted: true, deleted: "3", compacted: "0", total: "5" });
  expect((await patch({ "retention.ms": null })).loss).toMatchObject({ deleted: "4" });
  expect((await patch({ "retention.bytes": "0" })).loss).toMatchObject({ deleted: "5" });
  expect((await patch({ "cleanup.policy": "compact" })).loss).toMatchObject({ deleted: "0", compacted: "5" });
  expect(await patch({ "retention.ms": "1 month" })).toMatchObject({ status: 400, field: "settings.retention.ms" });
  expect(await patch({ "retention.ms": "2w", "retention.bytes": "1 GB" }, false)).toEqual({ status: 200, warning: null });
  const { items } = await call("GET /topics/orders/settings");
  const own = items.filter(({ source }: { source: string }) => source === "topic");
  expect(own).toMatchObject([{ value: "1000000000" }, { value: "1209600000" }]);
});

check("an export that would end before its start is refused, and not answered with an empty file", async () => {
  for (const range of ["offset=4&endOffset=2", "time=2000&endTime=1000"])
    expect(await call(`GET /topics/orders/export?${range}`)).toMatchObject(refusal("before its start"));
});
