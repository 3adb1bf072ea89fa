// Watches: src/peer src/transaction src/cluster/takeover src/cluster/moves src/api/listings test/chaos/company test/chaos/cluster/load/company
/** A small run of `bun test/chaos/company.ts`. */
import { expect } from "bun:test";
import { runCompany, whyNoCompany } from "../../chaos/company/run.ts";
import { testIf } from "../../support/tools.ts";

const whyNot = whyNoCompany();

testIf(whyNot === undefined, whyNot ?? "")(
  "a company's cluster keeps its brokers, members and records through a listing, a rolling restart and a kill",
  async () => {
    const settings = {
      "group.initial.rebalance.delay.ms": "0",
      "offsets.topic.num.partitions": "6",
      "transaction.state.log.num.partitions": "6",
    };
    const options = { applications: 12, paceSeconds: 4, sharesMachine: true, settings, say: console.log };
    expect(await runCompany(["describe", "restart", "kill"], options)).toEqual([]);
  },
  280_000,
);
