/** A cluster on separate hosts, two short runs. `nightly/cluster/hosts.test.ts` has more, and `bun test/chaos/hosts.ts all` is the full one. */
import { describe } from "bun:test";
import { testShortRun } from "../../chaos/hosts/short-run.ts";

describe("on separate hosts, nothing is lost, duplicated, reordered or skipped", () => {
  testShortRun("lost", "s3");
  testShortRun("lost", "peer");
});
