/** A cluster on separate hosts, one short run. `long/cluster/hosts.test.ts` has more, and `bun test/chaos/hosts.ts all` is the full one. */
import { describe } from "bun:test";
import { testShortRun } from "./hosts/short-run.ts";

describe("on separate hosts, nothing is lost, duplicated, reordered or skipped", () => {
  testShortRun("lost", "s3");
});
