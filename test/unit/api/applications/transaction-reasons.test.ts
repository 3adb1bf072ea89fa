import { expect, test } from "bun:test";
import { explainByAborts } from "../../../../src/client/admin/clients/add-applications.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { endTxnApi, newEndTxnRequest, newEndTxnResponse } from "../../../../src/protocol/messages/end-txn.ts";
import {
  initProducerIdApi,
  newInitProducerIdRequest,
  newInitProducerIdResponse,
} from "../../../../src/protocol/messages/init-producer-id.ts";
import { ONLY_TRANSACTION } from "../../../../src/protocol/transaction-abort.ts";
import type { ForcedAbort } from "../../../../src/transaction/forced-aborts.ts";
import { Rig } from "./rig.ts";

const transactionalId = "ledger";

function startAfterAbort(cause: ForcedAbort["cause"], producerEpoch = 4): Rig {
  const rig = new Rig();
  const abort = { transactionalId, cause, producerEpoch, timeoutMs: 5_000, atMs: rig.clock.monotonicMs() };
  rig.applications.forcedAborts = new Map([[transactionalId, abort]]);
  return rig;
}

function reject(rig: Rig, errorCode: number = ErrorCodes.PRODUCER_FENCED, producerEpoch = 4): string {
  rig.connect("shop").answer(endTxnApi, newEndTxnRequest({ transactionalId, producerEpoch }), newEndTxnResponse({ errorCode }));
  return rig.find("shop").errors[0]!.reason;
}

function claim(rig: Rig, producerEpoch: number): Rig {
  rig
    .connect("other")
    .answer(initProducerIdApi, newInitProducerIdRequest({ transactionalId }), newInitProducerIdResponse({ producerEpoch }));
  return rig;
}

test.each([
  "PRODUCER_FENCED",
  "INVALID_PRODUCER_EPOCH",
  "INVALID_TXN_STATE",
  "TRANSACTION_ABORTABLE",
  "INVALID_PRODUCER_ID_MAPPING",
] as const)("%s after a timeout names the timeout, also if the application has restarted since", (name) =>
  expect(reject(claim(startAfterAbort("timeout"), 6), ErrorCodes[name])).toContain("`transaction.timeout.ms` of 5000"),
);

test("a second producer is named although its own transaction has timed out", () => {
  expect(reject(claim(startAfterAbort("timeout", 5), 5))).toContain("two producers");
});

test("an operator's abort is named, and its command is no second producer", () => {
  expect(reject(startAfterAbort("operator"))).toBe("an operator has aborted the transaction of ledger");
  const rig = new Rig();
  const unknownTaggedFields = ONLY_TRANSACTION.write({ producerId: 1, startTimestampMs: 1 });
  const response = newInitProducerIdResponse({ errorCode: ErrorCodes.CONCURRENT_TRANSACTIONS });
  rig.connect("weir-cli").answer(initProducerIdApi, newInitProducerIdRequest({ transactionalId, unknownTaggedFields }), response);
  expect(reject(rig)).toContain("has not seen why");
});

test("the coordinator's abort explains an error at another broker, but only one of the same epoch", () => {
  const leader = new Rig();
  reject(leader, ErrorCodes.INVALID_PRODUCER_EPOCH);
  const explain = (coordinator: Rig) => explainByAborts(leader.find("shop"), coordinator.applications.report().aborts!).errors[0]!;
  expect(explain(startAfterAbort("timeout")).reason).toContain("has timed out");
  expect(explain(startAfterAbort("timeout", 3)).reason).toContain("has not seen why");
  expect(explain(new Rig())).not.toHaveProperty("unexplainedEpoch");
});
