/** From `weir.table` to a commit on the executable, and what the commands then say about the table. */
import { expect } from "bun:test";
import type { TableFields } from "../../../../src/protocol/tables/table-report.ts";
import { askUntil } from "../../../support/local-brokers.ts";
import { deleteRecordsRaw } from "../../../support/raw-client.ts";
import { isExternal, ServerUnderTest } from "../../../support/server-under-test.ts";
import { hasTool, mustRunTool, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, weirExecutable } from "../../../support/weir-process.ts";

const server = ServerUnderTest.forThisFile({ settings: { "upload.interval.ms": "100" } });
const TIMEOUT_MS = 300_000;
const run = testIf(hasWeir && !isExternal && hasTool("kcat"), "needs the executable and kcat");

const weir = (line: string) => runTool([weirExecutable, ...line.split(" "), "--bootstrap-server", server.bootstrap]);
const askJson = async (line: string) => JSON.parse((await weir(`${line} --output json`)).stdout);
const produce = (count: number) => mustRunTool(["kcat", "-P", "-b", server.bootstrap, "-t", "Shop.orders"], { stdin: "a\n".repeat(count) });

function awaitTable(wanted: Partial<TableFields>): Promise<TableFields> {
  const isWanted = (table: TableFields) => Object.entries(wanted).every(([name, value]) => table[name as keyof TableFields] === value);
  return askUntil(() => askJson("table describe Shop.orders"), isWanted);
}

run(
  "a table gets the earlier and the later records, survives a kill -9, and follows a drop and the deletion of its topic",
  async () => {
    await weir("topic create Shop.orders");
    await produce(10);
    expect(await weir("table describe Shop.orders")).toMatchObject({ exitCode: 1, stderr: expect.stringContaining("has no table") });
    await weir("config set topic Shop.orders weir.table=append weir.table.interval.ms=1s");
    const first = await awaitTable({ rows: 10 });
    await produce(5);
    await server.restart("kill");
    expect(await awaitTable({ rows: 15 })).toMatchObject({
      name: "shop_orders",
      lagOffsets: 0,
      detail: { location: first.detail?.location },
    });
    expect((await weir("table describe Shop.orders")).stdout).toMatch(/ENDPOINT 'http:\/\/127\.0\.0\.1:[1-9]\d+\/iceberg'/);

    await weir("config set topic Shop.orders weir.table=upsert");
    const { problem } = await awaitTable({ state: "stopped" });
    expect(problem?.remedy).toContain("weir table drop");
    expect((await weir("cluster")).stdout).toContain("The table of Shop.orders has stopped");
    await weir("config set topic Shop.orders weir.table=append");

    using connection = await server.connect();
    await deleteRecordsRaw(connection, "Shop.orders", 10);
    expect(await weir("table drop Shop.orders")).toMatchObject({ exitCode: 2, stdout: expect.stringContaining("lost for good") });
    expect(await askJson("table list")).toMatchObject([{ rows: 15 }]);
    expect(await askJson("table drop Shop.orders --accept-data-loss")).toMatchObject({ isDropped: true, deletedOffsets: 10 });
    expect(await awaitTable({ rows: 5 })).toMatchObject({ gaps: [] });

    expect((await weir("topic delete Shop.orders")).stderr).toContain("Table kafka.shop_orders of topic Shop.orders stays until");
    expect((await weir("table list")).stdout).toContain("`weir table drop Shop.orders`");
    expect(await askJson("table list")).toEqual([]);
    expect((await weir("topic undelete Shop.orders")).stderr).toBe("");
    await awaitTable({ rows: 5, state: "current" });

    const refusal = { exitCode: 2, stderr: expect.stringContaining("cannot be undone") };
    const shorten = "config set topic Shop.orders weir.table.retention.ms=30d";
    for (const line of [shorten, "topic delete Shop.orders --purge"]) expect(await weir(line)).toMatchObject(refusal);
    for (const line of [`${shorten} --accept-data-loss`, shorten, "topic delete Shop.orders"]) expect((await weir(line)).exitCode).toBe(0);
    const [{ topicId }] = await askJson("topic list --deleted");
    for (const end of ["", ` --id=${topicId}`]) expect(await weir(`topic delete Shop.orders --purge${end}`)).toMatchObject(refusal);
    expect((await weir("topic delete Shop.orders --purge --accept-data-loss")).exitCode).toBe(0);
    expect(await askJson("topic list --deleted")).toEqual([]);

    await weir("topic create Shop.orders --config weir.table=append --config weir.table.interval.ms=1s");
    await produce(10);
    await awaitTable({ rows: 10 });
    const catalog = /ENDPOINT '(.*?)'/.exec((await weir("table describe Shop.orders")).stdout)![1];
    const load = async () => (await fetch(`${catalog}/v1/namespaces/kafka/tables/shop_orders`)).status;
    await deleteRecordsRaw(connection, "Shop.orders", 5);
    await weir("topic delete Shop.orders");
    expect(await load()).toBe(200);
    expect((await weir("table drop Shop.orders")).exitCode).toBe(2);
    expect(await askJson("table drop Shop.orders --accept-data-loss")).toMatchObject({ isDropped: true, isRebuilt: false });
    expect(await load()).toBe(404);
  },
  TIMEOUT_MS,
);
