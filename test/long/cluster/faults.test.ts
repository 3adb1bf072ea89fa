/** Short runs of the faults that `test/chaos/cluster.test.ts` leaves out. */
import { testShortRun } from "../../chaos/cluster/short-run.ts";

testShortRun("kill9", { brokers: 1 });
testShortRun("sigterm");
for (const scenario of ["kill9-controller", "sigstop", "rolling", "all-killed", "suspicion", "move", "paused-move"])
  testShortRun(scenario, { rounds: 1, seed: 2 });
