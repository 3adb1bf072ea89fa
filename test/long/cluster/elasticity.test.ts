/** Spot notices and the balancer on separate hosts, in one short run. test/chaos/hosts/README.md lists the longer ones. */
import { describe } from "bun:test";
import { testShortRun } from "../../chaos/hosts/short-run.ts";

describe("on separate hosts, nothing is lost, duplicated or reordered, and no client sees an error", () => {
  testShortRun("spot", "s3");
});
