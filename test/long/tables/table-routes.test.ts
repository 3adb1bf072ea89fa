/** The routes of the HTTP API for tables, and the catalog of a broker whose console is off. */
import { expect } from "bun:test";
import type { TableList } from "../../../src/console/api/tables/table-schemas.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { basicLogin, SecuredBroker } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const test = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);

test("a table's records need READ, and a drop that loses rows must accept the loss", async () => {
  await using broker = await SecuredBroker.start(["viewer"], { "upload.interval.ms": "100" });
  await broker.must("POST", "/access/roles/grant", { role: "viewer", principal: "User:viewer" });
  await broker.must("POST", "/topics", { name: "orders", partitions: 1, settings: { "weir.table": "append" } });
  await broker.must("POST", "/topics/orders/records", { total: 7 });
  const list = (search = "") => broker.must<TableList>("GET", `/tables?search=${search}`);
  await askUntil(list, ({ items }) => items[0]?.rows === "1", 90_000);
  expect([(await list("ORD")).total, (await list("other")).total]).toEqual([1, 0]);
  expect(await broker.must<object>("GET", "/topics/orders/table", undefined, basicLogin("viewer"))).toMatchObject({
    table: { rows: "1" },
    detail: { location: null, columns: [], partitions: [{ partition: 0, offset: "1", end: "1" }] },
  });

  await broker.must("PATCH", "/topics/orders/settings", { settings: { "weir.table": "off" } });
  await broker.must("POST", "/topics/orders/partitions/0/delete-records", { before: "1" });
  const shorten = async (more: object) =>
    (await broker.fetch("PATCH", "/topics/orders/settings", { settings: { "weir.table.retention.ms": "9000000" }, ...more })).status;
  expect([await shorten({ dryRun: true }), await shorten({}), await shorten({ acceptDataLoss: true })]).toEqual([200, 409, 200]);
  expect((await broker.fetch("DELETE", "/topics/orders?purge=true")).status).toBe(409);
  await broker.must("DELETE", "/topics/orders");
  const [{ id }] = (await broker.must<{ items: [{ id: string }] }>("GET", "/deleted-topics")).items;
  expect((await broker.fetch("DELETE", `/deleted-topics/orders/${id}`)).status).toBe(409);
  await broker.must("POST", `/deleted-topics/orders/${id}/undelete`, {});
  const drop = async (query: string) => (await broker.fetch("DELETE", `/topics/orders/table?${query}`)).status;
  expect([await drop("dryRun=true"), await drop(""), (await list()).total]).toEqual([200, 409, 1]);
  expect([await drop("acceptDataLoss=true"), (await list()).total, await drop("")]).toEqual([200, 0, 404]);
});

test("console.access=off closes the catalog, and says so in Iceberg's form", async () => {
  using folder = new TemporaryFolder("catalog-off");
  const settings = { "console.access": "off", wal: "memory:", "object.store": "memory:" };
  await using weir = await WeirProcess.start({ folder: folder.path, settings });
  expect(await (await fetch(`http://${weir.host}:${weir.httpPort}/iceberg/v1/config`)).json()).toEqual({
    error: { code: 403, type: "ForbiddenException", message: expect.stringContaining("console.access=off") },
  });
});
