/** Three brokers under one fault. `test/long/cluster/faults.test.ts` has the others, and `bun test/chaos/cluster.ts all` is the full run. */
import { testShortRun } from "./cluster/short-run.ts";

testShortRun("kill9");
