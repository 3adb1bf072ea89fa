import { expect, test } from "bun:test";
import { newTransactionFields, TransactionEntry } from "../../../../src/transaction/transaction-entry.ts";
import { type Decision, decideEnd, decideInit } from "../../../../src/transaction/transaction-rules.ts";

const OLD = { producerId: 7, producerEpoch: 3 };
const NEW = { producerId: 2 ** 45, producerEpoch: 0 };
const CONTEXT = { nowMs: 1, freshProducerId: NEW.producerId, isRetired: (id: number) => id < 1_000 };

const makeEntry = () => new TransactionEntry("x", { ...newTransactionFields(7, 1_000, 0), ...OLD });
const init = (entry: TransactionEntry, expected?: typeof OLD) => decideInit(entry, { timeoutMs: 1, expected, serverVersion: 2 }, CONTEXT);
const abort = (entry: TransactionEntry) =>
  decideEnd(entry, { transactionalId: "x", ...OLD, isCommit: false, transactionVersion: 2 }, CONTEXT);

function apply(entry: TransactionEntry, decision: Decision): void {
  if (decision.kind !== "append") throw new Error(`the decision is ${decision.kind}`);
  entry.complete(decision.next);
}

test("a new instance replaces a producer id from before the first link, and the former instance is fenced", () => {
  const entry = makeEntry();
  apply(entry, init(entry));
  expect(entry.fields).toMatchObject(NEW);
  expect([init(entry, OLD).kind, abort(entry).kind]).toEqual(["refused", "refused"]);
});

test("an epoch bump replaces it, and can be retried", () => {
  const entry = makeEntry();
  apply(entry, init(entry, OLD));
  apply(entry, init(entry, OLD));
  expect(entry.fields).toMatchObject(NEW);
});

test("the end of a transaction replaces it, and can be retried", () => {
  const entry = makeEntry();
  apply(entry, abort(entry));
  entry.complete(entry.prepareComplete(2));
  expect(entry.fields).toMatchObject(NEW);
  expect(abort(entry).kind).toBe("done");
});
