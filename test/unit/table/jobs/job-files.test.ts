import { expect, test } from "bun:test";
import { FIRST_SCHEMA } from "../../../../src/table/rows/kafka-columns.ts";
import { IDLE_MS } from "../../../../src/table/worker/worker-pool.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { interceptMessages, type Lie } from "./intercept.ts";
import { JobRig } from "./job-rig.ts";

const inProgress =
  (change: object): Lie =>
  (_, body) =>
    body?.recordCount === undefined ? undefined : { ...body, ...change };
const inOutcome =
  (change: object): Lie =>
  (_, body) =>
    body?.deadCounts === undefined ? undefined : { ...body, ...change };
const inFile =
  (change: object): Lie =>
  (kind, body) =>
    inOutcome({ rows: { ...body?.rows, ...change } })(kind, body);
const inRanges =
  (...ranges: number[][]): Lie =>
  (kind) =>
    kind === "ranges" ? ranges : undefined;

/** An upsert table with one file of two rows. The next job has three records, and replaces one of these rows. */
async function prepare(): Promise<JobRig> {
  const rig = new JobRig("upsert");
  await rig.produce(["a", "b"].map((key) => [key, "1"]));
  await rig.run();
  await rig.api.clock.advance(IDLE_MS);
  await rig.produce(["a", "c", "d"].map((key) => [key, "2"]));
  return rig;
}

test.each<[string, Lie]>([
  ["fewer records", inProgress({ recordCount: 2 })],
  ["more records", inProgress({ recordCount: 4 })],
  ["an offset beyond its batches", inProgress({ stopOffset: 6 })],
  ["an offset before them", inProgress({ stopOffset: 1, recordCount: 0 })],
  ["no progress", inProgress({ stopOffset: 2, recordCount: 0 })],
  ["a schema without a column", inProgress({ wantedSchema: { ...FIRST_SCHEMA, fields: FIRST_SCHEMA.fields.slice(1) } })],
  ["the same schema", inProgress({ wantedSchema: FIRST_SCHEMA })],
  ["a schema that is none", inProgress({ wantedSchema: 7 })],
  ["no file", inOutcome({ rows: undefined })],
  ["a file with fewer rows", inFile({ rowCount: 2 })],
  ["a huge file", inFile({ sizeBytes: 2 ** 40 })],
  ["a longer file", inFile({ sizeBytes: 99_999 })],
  ["a row group outside its file", inFile({ splitOffsets: [99_999] })],
  ["a column twice", inFile({ columns: [{ fieldId: 1 }, { fieldId: 1 }] })],
  ["a bound that is not base64", inFile({ columns: [{ fieldId: 1, lower: "?" }] })],
  ["more dead rows than a file has", inOutcome({ deadCounts: [3, 0] })],
  ["dead rows without deletes", inOutcome({ deletes: { kept: [], added: [] } })],
  ["a file of rows as one of deletes", inOutcome({ deletes: { kept: [0], added: [] } })],
  ["more error rows than rows", inOutcome({ errorRows: 4 })],
  ["a long error", inOutcome({ lastError: "e".repeat(1_001) })],
  ["a message of megabytes", inOutcome({ padding: "e".repeat(3_000_000) })],
  ["a file that is not Parquet", (kind, body) => (kind === "piece" ? Buffer.alloc(body.length) : undefined)],
  ["a range of another file", inRanges([1, 0, 4])],
  ["a range beyond a file", inRanges([0, 0, 99_999])],
])("a worker that reports %s is ended, and the job is repeated", async (_, lie) => {
  const rig = await prepare();
  interceptMessages(rig, lie);
  expect(await rig.fail()).toMatchObject({ code: "table-worker-failed", retryable: true });
  expect({ kills: rig.killCount, storedFiles: rig.stored.size }).toEqual({ kills: 2, storedFiles: 1 });
  interceptMessages(rig, () => undefined);
  await rig.run();
  expect(rig.values).toEqual(["1", "2", "2", "2"]);
});

test("the broker chooses the path and the partition of a file", async () => {
  const rig = await prepare();
  interceptMessages(rig, inFile({ path: "s3://b/other", partition: 5, content: "deletes", extra: 1 }));
  const [file] = (await rig.run()).added;
  expect(file).toMatchObject({ path: expect.stringMatching(/^s3:\/\/b\/t-1\/data\/weir-/), partition: 0, content: "rows" });
  expect(file).not.toHaveProperty("extra");
});

test("the result of a merge must have as many rows as are live in the merged files", async () => {
  const rig = await prepare();
  interceptMessages(rig, inFile({ rowCount: 1 }));
  expect(await rig.merge(rig.files).catch((error: unknown) => error)).toMatchObject({ code: "table-worker-failed" });
});

test("any value in any place of a worker's message gives a result or a retryable Trouble", async () => {
  const random = new SeededRandom(1);
  const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(random.nextFloat() * items.length)]!;
  const spoil = (value: unknown): unknown => {
    const key = typeof value === "object" && value !== null ? pick(Object.keys(value)) : undefined;
    if (key === undefined || random.nextFloat() < 0.1) return pick([-1, 0, 1, 0.5, 2 ** 53, "", "kept", [], {}, [[]], true]);
    return Object.assign(value as object, { [key]: spoil((value as Record<string, unknown>)[key]) });
  };
  const rig = await prepare();
  const codes = new Set<string>();
  interceptMessages(rig, (kind, body) => (kind !== "piece" && random.nextFloat() < 0.15 ? spoil(body) : undefined));
  const job = rig.nextJob;
  for (let round = 0; round < 200; round++)
    codes.add(
      await rig.run(job).then(
        () => "done",
        (error) => `${error.name} ${error.retryable}`,
      ),
    );
  expect([...codes].sort()).toEqual(["Trouble true", "done"]);
});
