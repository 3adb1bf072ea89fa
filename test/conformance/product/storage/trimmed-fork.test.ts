/** A fork at the log start of a trimmed range refers to a range of which nothing is stored. A gap extends such a fork without a checkpoint. */
import { expect } from "bun:test";
import { LossStage } from "../../../support/loss-stage.ts";
import { createTopicRaw, deleteRecordsRaw, fetchAll, produceValues } from "../../../support/raw-client.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const TRIMMING = { "merge.interval.ms": "200", "replaced.object.retention.ms": "0", "deleted.records.removal.ms": "0" };

testIf(hasWeir, weirMissing)(
  "a fork of a restored fork opens, although its first range lies below a trimmed log start",
  async () => {
    await using stage = new LossStage();
    const first = await stage.start(1, "wal", TRIMMING);
    const before = await stage.connect(first);
    await createTopicRaw(before, "source");
    for (const value of ["deleted", "kept"]) await produceValues(before, "source", 0, [value]);
    await stage.upload(first);
    await deleteRecordsRaw(before, "source", 1);
    await first.waitForLog("merge.reclaimed");
    const atStart = { partitions: -1, configs: { "weir.fork.source": "source", "weir.fork.at": "1" } };
    expect(await createTopicRaw(before, "fork", atStart)).toMatchObject({ errorCode: 0 });
    await stage.lose(first, "wal");
    expect(await stage.run(["restore", "--accept-data-loss"])).toMatchObject({ exitCode: 0 });

    const after = await stage.connect(await stage.start(1, "wal"));
    const atEnd = { partitions: -1, configs: { "weir.fork.source": "fork", "weir.fork.at": "1+" } };
    expect(await createTopicRaw(after, "second", atEnd)).toMatchObject({ errorCode: 0 });
    expect(await produceValues(after, "second", 0, ["own"])).toMatchObject({ errorCode: 0 });
    expect((await fetchAll(after, "second", 0, 1)).map(({ value }) => value.toString())).toEqual(["own"]);
  },
  300_000,
);
