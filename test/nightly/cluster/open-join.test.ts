// Watches: src/cluster/takeover test/chaos/hosts docs/production.md
/** The settings of docs/production.md end the wait for a JoinGroup. `bun test/chaos/hosts/open-join.ts` also measures the wait without them. */
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { java, librdkafka } from "../../chaos/hosts/applications.ts";
import { whyNoHosts } from "../../chaos/hosts/hosts.ts";
import { KEEPALIVE, loseCoordinator } from "../../chaos/hosts/open-join.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";

const QUERY = "coordinator.query.interval.ms=5000";
const PROBE = "socket.keepalive.enable=true";
/** The request's own timeout cannot end the wait during the test. */
const PATIENT = "max.poll.interval.ms=3600000";

const whyNot = whyNoHosts() ?? java.whyNot() ?? librdkafka.whyNot();

testIf(whyNot === undefined, whyNot ?? "")(
  "with the manual's settings, a consumer whose JoinGroup is open at a lost host finds the new coordinator",
  async () => {
    const page = readFileSync(join(repositoryRoot, "docs", "production.md"), "utf8");
    const sysctls = Object.entries(KEEPALIVE).map(([name, value]) => `net.ipv4.${name}=${value}`);
    for (const setting of [QUERY, PROBE, ...sysctls]) expect(page).toContain(setting);
    // It throws if a consumer does not read every partition.
    await loseCoordinator([
      { library: java, args: [PATIENT], hasKeepalive: true },
      { library: librdkafka, args: [PATIENT, PROBE], hasKeepalive: true },
      { library: librdkafka, args: [PATIENT, QUERY] },
    ]);
  },
  300_000,
);
