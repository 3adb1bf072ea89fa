// Slow: `npm test` leaves this file to CI.
/** Two committers and their sweeps, with pauses of hours before any request, failures, lost answers and another engine. */
import { expect, test } from "bun:test";
import { ignoreTrouble, Trouble } from "../../../../src/base/trouble.ts";
import type { DataFile } from "../../../../src/table/files/data-file.ts";
import type { Tables } from "../../../../src/table/iceberg/tables.ts";
import { FULL, HOUR, Lake, MINUTE, NAME, NEVER_ABORTED } from "./lake.ts";

const SEEDS = Number(process.env.WEIR_TABLE_SEEDS ?? 12);
const STEPS = 1_500;

/** Lets one waiting request go on at a time. */
class Schedule {
  readonly #lake: Lake;
  readonly #waiting: { readonly resume: () => void; readonly dueMs: number }[] = [];
  isOver = false;

  constructor(lake: Lake) {
    this.#lake = lake;
  }

  readonly pause = async (): Promise<void> => {
    const { random, clock } = this.#lake;
    if (this.isOver) return;
    const dueMs = clock.monotonicMs() + random.nextInt(random.chance(2) ? 2 * HOUR : MINUTE);
    await new Promise<void>((resume) => this.#waiting.push({ resume, dueMs }));
    if (random.chance(2)) throw new Trouble({ code: "failed", message: "a request has failed", retryable: true });
  };

  async step(): Promise<void> {
    const { clock } = this.#lake;
    const next = this.#waiting.sort((a, b) => a.dueMs - b.dueMs).shift();
    clock.standStill(Math.max((next?.dueMs ?? 0) - clock.monotonicMs(), 0));
    next?.resume();
    await new Promise(setImmediate);
  }

  end(): void {
    this.isOver = true;
    for (const { resume } of this.#waiting) resume();
  }
}

/** A job, and then a commit onto a newer version. It leaves the floor and the removed files to `commit`. */
async function commitOnce(lake: Lake, tables: Tables, schedule: Schedule): Promise<void> {
  const { random } = lake;
  const begun = (await tables.load(NAME))!;
  const merged = random.chance(35) ? (await tables.listOpenFiles(begun)).slice(-3) : [];
  const rowCount = merged.length === 0 ? 10 : merged.reduce((sum, file) => sum + file.rowCount, 0);
  await schedule.pause();
  const added: DataFile[] = [lake.upload({ rowCount, ...(random.chance(20) ? FULL : {}) }, begun)];
  await schedule.pause();
  const version = (await tables.load(NAME))!;
  const offsets = merged.length === 0 ? new Map([[0, (version.offsets.get(0) ?? 0) + rowCount]]) : undefined;
  if (!random.chance(5)) await tables.commit(version, { offsets, added, removed: merged.map((file) => file.path) }, lake.lifetimes);
  else {
    const field = { id: 1_000_000, name: `c${version.schema.fields.length}`, required: false, type: "int" } as const;
    await tables.evolve(version, { ...version.schema, fields: [...version.schema.fields, field] });
  }
}

/** Its commits take no time. */
async function actOutside(lake: Lake, schedule: Schedule): Promise<void> {
  if (lake.head === undefined) return;
  schedule.isOver = true;
  const action = lake.random.nextInt(4);
  if (action === 0) await lake.point("tag", "tag", lake.random.pick(lake.metadata.snapshots));
  else if (action === 1) await lake.expireOutside();
  else await lake.commitOutside("replace", await lake.readEntries(), action === 2 ? "main" : "branch");
  schedule.isOver = false;
}

test("with two committers, the sweep deletes no file of a snapshot, and in the end every unused file below its floor", async () => {
  let [deleted, refused] = [0, 0];
  for (let seed = 1; seed <= SEEDS; seed++) {
    const lake = await Lake.create("append", seed);
    lake.lifetimes = { historyMs: lake.random.pick([0, 10 * MINUTE, HOUR]), retentionMs: -1 };
    lake.files.pageSize = 20;
    const schedule = new Schedule(lake);
    lake.files.before = lake.catalog.before = lake.catalog.after = schedule.pause;
    let isRunning = true;
    const repeat = async (work: () => Promise<unknown>) => {
      while (isRunning) {
        await work().catch((error: unknown) => {
          if (!(error instanceof Trouble && error.retryable)) throw error;
          if (error.message.includes("below the floor")) refused++;
        });
      }
    };
    const maintain = async (tables: Tables) => {
      const { deletedFiles } = await tables.maintain((await tables.load(NAME))!, lake.lifetimes, NEVER_ABORTED);
      deleted += deletedFiles;
    };
    const actors = [lake.tables, lake.startCommitter()].flatMap((tables) => [
      repeat(() => commitOnce(lake, tables, schedule)),
      repeat(() => maintain(tables)),
    ]);
    for (let step = 0, audited = ""; step < STEPS; step++) {
      await schedule.step();
      if (lake.random.chance(0.5)) await actOutside(lake, schedule).catch(ignoreTrouble);
      const mark = `${lake.files.calls.delete} ${lake.metadata["last-sequence-number"]}`;
      if (step % 25 !== 0 || mark === audited) continue;
      audited = mark;
      await lake.audit().catch((error: Error) => Promise.reject(new Error(`seed ${seed}, step ${step}: ${error.message}`)));
    }
    isRunning = false;
    schedule.end();
    await Promise.all(actors);

    lake.tables = lake.startCommitter();
    await lake.reload();
    await lake.maintain();
    const rows = (await lake.readEntries()).reduce((sum, entry) => sum + entry.data_file.record_count, 0);
    expect({ seed, orphans: await lake.audit(), rows }).toEqual({ seed, orphans: [], rows: lake.version.offsets.get(0)! });
  }
  expect(deleted).toBeGreaterThan(10 * SEEDS);
  expect(refused).toBeGreaterThan(0);
});
