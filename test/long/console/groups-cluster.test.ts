/** Groups over HTTP in a cluster of two brokers. */
import { expect } from "bun:test";
import { join } from "node:path";
import type { LetterStep } from "../../../src/console/api/groups/change-schemas.ts";
import type { GroupList } from "../../../src/console/api/groups/group-schemas.ts";
import { fillDeadLetters } from "../../support/group-scenes.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const LETTERS = 1200;

function call(weir: WeirProcess, method: string, path: string, body?: unknown): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(`http://${weir.host}:${weir.httpPort}/api/v1${path}`, {
    method,
    ...(body === undefined ? {} : { headers, body: JSON.stringify(body) }),
  });
}

testIf(hasWeir, weirMissing)(
  "both brokers show all groups, and send each dead letter once when they race",
  async () => {
    using folder = new TemporaryFolder("groups-cluster");
    const start = (nodeId: number): Promise<WeirProcess> => {
      const wal = `file:${join(folder.path, `wal-${nodeId}`)}?size=64MiB`;
      return WeirProcess.start({ folder: folder.path, settings: { "node.id": `${nodeId}`, "cluster.brokers": "many", wal } });
    };
    await using first = await start(1);
    // The queue's topics are at the first broker. Later topics are at both.
    await fillDeadLetters(first.bootstrap, "workers", "jobs", LETTERS);
    await using second = await start(2);
    const verb = (...words: string[]) => mustRunTool([weirExecutable, ...words, "--bootstrap-server", first.bootstrap]);
    await verb("topic", "create", "orders", "--partitions", "4");
    await mustRunTool([weirExecutable, "produce", "orders", "--bootstrap-server", first.bootstrap], { stdin: "a\nb\nc\n" });
    const offsets = [0, 1, 2, 3].map((partition) => ({ topic: "orders", partition, offset: "0" }));
    for (let group = 0; group < 8; group++) expect((await call(second, "PUT", `/groups/g${group}/offsets`, { offsets })).status).toBe(204);
    for (const weir of [first, second]) {
      let list: GroupList;
      // The balancer moves partitions to the new broker meanwhile.
      do list = (await (await call(weir, "GET", "/groups?topic=orders")).json()) as GroupList;
      while (!list.isComplete || list.total < 8);
      expect(list.items.map(({ lag }) => lag)).toEqual(Array(8).fill("3"));
    }

    const path = "/groups/workers/dead-letters/return";
    const { until } = (await (await call(second, "POST", path, { dryRun: true })).json()) as LetterStep;
    const drain = async (weir: WeirProcess): Promise<void> => {
      for (let remaining = ""; remaining !== "0";) {
        const answer = await call(weir, "POST", path, { dryRun: false, until });
        expect([200, 409, 503]).toContain(answer.status);
        remaining = ((await answer.json()) as LetterStep).remaining;
      }
    };
    await Promise.all([first, second, first, second].map(drain));
    const jobs = await verb("consume", "jobs", "--from", String(LETTERS), "--until-end");
    expect(jobs.trim().split("\n")).toEqual(Array.from({ length: LETTERS }, (_, index) => `job-${index}`));
  },
  300_000,
);
