/** docs/tenants.md, line by line in one shell, on the broker that docs/security.md begins with. */
import { expect } from "bun:test";
import { join } from "node:path";
import { hasTool, repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";
import { readBlocks, typePage, whyNoTour } from "./tour.ts";

const missing = whyNoTour ?? (hasWeir ? "needs openssl" : weirMissing);
/** The cluster from which a team moves in. */
const TEAM_CLUSTER = [
  "printf '%s\\n' cloud=none http.listener=127.0.0.1:8090 peer.listener=127.0.0.1:9190 >team.properties",
  "weir start --memory --config team.properties >>team.log 2>&1 &",
  "curl -sS --retry 60 --retry-all-errors --retry-delay 1 --fail 127.0.0.1:8090/readyz",
  "weir topic create clicks --partitions 1",
  "echo first | weir produce clicks",
];

testIf(hasWeir && hasTool("openssl") && whyNoTour === undefined, missing)(
  "a tenant is created, administered, limited and closed as the page says",
  async () => {
    const read = (name: string) => Bun.file(join(repositoryRoot, "docs", name)).text();
    const { lines } = readBlocks(await read("security.md"))[0]!;
    const findings = await typePage(["```sh", ...lines, ...TEAM_CLUSTER, "```", await read("tenants.md")].join("\n"), async (shell) => {
      const type = async (words: string, user: string) => (await shell.type(`weir ${words} --command-config ${user}.properties`)).output;
      expect(JSON.parse(await type("tenant list --output json", "sam"))).toMatchObject([
        { name: "shop", limits: { partitions: null, produceBytesPerSecond: 20 << 20, fetchBytesPerSecond: 50 << 20 } },
      ]);
      expect(await type("tenant set shop --admin bob", "alice")).toContain("bob administers shop, but is no member");
      expect(await type("tenant set shop", "alice")).toContain("(tenant-unchanged)");
    });
    expect(findings).toEqual([]);
  },
  300_000,
);
