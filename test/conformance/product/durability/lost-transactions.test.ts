/** Transactions whose markers were lost with a WAL end as their coordinator has decided. `test/long/durability/lost-wal.test.ts` loses the coordinator too. */
import { expect } from "bun:test";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { LossStage, walIdOf } from "../../../support/loss-stage.ts";
import { initProducerId, produceBatch } from "../../../support/raw-client.ts";
import { encodeBatch } from "../../../support/record-batch.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";
import { readStableOffset, readWhenStable, SplitProducer, startPair } from "../../support/lost-transactions.ts";

/** One transaction has ended before the upload, one is open in it, and one is lost as a whole. */
const HISTORIES = [
  { earlier: "commit", open: "abort", later: "commit", visible: ["earlier"] },
  { earlier: "commit", open: "commit", later: "abort", visible: ["earlier", "open"] },
  { earlier: "abort", open: "commit", later: "abort", visible: ["open"] },
] as const;

testIf(hasWeir, weirMissing)(
  "transactions that are open at a gap are named, and end as their running coordinator has decided",
  async () => {
    await using stage = new LossStage();
    const cases = ([1, 2] as const).flatMap((generation) =>
      HISTORIES.map((history, index) => ({ ...history, generation, name: `case-${generation}-${index}` })),
    );
    const pair = await startPair(stage, [...cases.map(({ name }) => name), "ongoing", "only-lost", "idempotent"]);
    const { leader, toLeader, coordinator, toCoordinator } = pair;
    const producers = cases.map((each) => ({ ...each, producer: new SplitProducer(each.name, each.generation, pair) }));
    for (const { producer, earlier, generation } of producers) {
      await producer.init();
      await producer.produce("earlier");
      await producer.end(earlier);
      await producer.produce("open");
      if (generation === 2) await producer.commitOffset(7);
    }
    const [ongoing, onlyLost] = [new SplitProducer("ongoing", 1, pair), new SplitProducer("only-lost", 2, pair)];
    for (const producer of [ongoing, onlyLost]) await producer.init();
    await ongoing.produce("open");
    const identity = await initProducerId(toLeader);
    const batchOf = (baseSequence: number) => encodeBatch({ values: [`${baseSequence}`], ...identity, baseSequence });
    await produceBatch(toLeader, "idempotent", 0, batchOf(0));
    await stage.upload(leader);

    for (const { producer, open, later } of producers) {
      await producer.end(open);
      await producer.produce("later");
      await producer.end(later);
    }
    for (const producer of [ongoing, onlyLost]) await producer.produce("lost");
    await produceBatch(toLeader, "idempotent", 0, batchOf(1));
    await stage.lose(leader, "leader");

    const { exitCode, stdout } = await stage.run(["wal", "abandon", walIdOf(leader), "--accept-data-loss"]);
    expect(exitCode).toBe(0);
    for (const { name, visible } of producers) expect(await readWhenStable(toCoordinator, name)).toEqual(visible);
    for (const { producer, name, visible, generation, open } of producers) {
      // The coordinator has uploaded nothing, so the command knows only the producer id.
      expect(stdout).toMatch(new RegExp(`^ *- +${producer.producerId} +\\d+ +${name} +0 +2 +undecided$`, "m"));
      expect(coordinator.log()).toMatch(new RegExp(`transaction.reconciled .*transactionalId=${name} .*outcome=${open}`));
      if (generation === 2) expect(await readStableOffset(toCoordinator, name)).toBe(open === "commit" ? 7 : -1);
      producer.toLeader = toCoordinator;
      await producer.produce("next");
      await producer.end("commit");
      expect(await readWhenStable(toCoordinator, name)).toEqual([...visible, "next"]);
    }
    // Neither may commit a transaction of which a part is lost.
    expect(await readWhenStable(toCoordinator, "ongoing")).toEqual([]);
    expect(await ongoing.tryCommit()).toBe(ErrorCodes.PRODUCER_FENCED);
    expect(await onlyLost.tryCommit()).toBe(ErrorCodes.PRODUCER_FENCED);
    // An idempotent producer continues behind what it has lost, and a repeated batch is still recognized.
    expect(await produceBatch(toCoordinator, "idempotent", 0, batchOf(0))).toEqual({ errorCode: 0, baseOffset: 0 });
    expect(await produceBatch(toCoordinator, "idempotent", 0, batchOf(2))).toEqual({ errorCode: 0, baseOffset: 2 ** 32 + 1 });
    expect(await produceBatch(toCoordinator, "idempotent", 0, batchOf(4))).toMatchObject({
      errorCode: ErrorCodes.OUT_OF_ORDER_SEQUENCE_NUMBER,
    });
  },
  300_000,
);
