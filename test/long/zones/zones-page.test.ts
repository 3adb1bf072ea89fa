/** The settings of docs/scaling.md and the commands of relayed-clients.md in three zones. Each block's first line says where it runs. */
import { expect } from "bun:test";
import { dirname } from "node:path";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { Hosts, whyNoHosts, ZONES } from "../../chaos/hosts/hosts.ts";
import { findBroken } from "../../conformance/docs/tour.ts";
import { readPage, readSection } from "../../support/manual.ts";
import { sumSamples } from "../../support/metric-samples.ts";
import { testIf } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";

const whyNot = whyNoHosts();

testIf(whyNot === undefined, whyNot ?? "")(
  "the commands of the page relay records between three zones, and print what it says",
  async () => {
    const page = readSection("scaling.md", "## Traffic between zones") + readPage("../test/long/zones/relayed-clients.md");
    await using hosts = await Hosts.create({ wal: "s3", zones: true });
    const brokers = await Promise.all(ZONES.map((zone) => hosts.add(zone)));
    const withAddresses = (text: string): string =>
      ZONES.reduce(
        (rest, zone, index) =>
          rest
            .replaceAll(`10.0.${index + 1}.0/24`, hosts.clientsIn(zone).address)
            .replaceAll(`10.0.${index + 1}.10:`, `${brokers[index]?.address}:`),
        text,
      );
    const lines = [...page.matchAll(/^(zone\.[\w.]+)=(.*)$/gm)];
    const settings = Object.fromEntries(lines.map(([, name = "", value = ""]) => [name, withAddresses(value)]));
    // One after the other, so that the last one knows all when it is ready.
    for (const broker of brokers.toReversed()) await broker.start({ settings });
    const readMetrics = () => Promise.all(brokers.map(async (broker) => (await broker.get("/metrics")).text));
    await waitUntil("each broker is the relay for the other two", async () =>
      (await readMetrics()).every((metrics) => sumSamples(metrics, "weir_relay_routes") === 2),
    );

    const blocks = [...page.matchAll(/^```sh\n# On a client in (\S+)\n(.*?)^```\n(?:\n```text\n(.*?)\n```)?/gms)];
    expect(blocks).toHaveLength(2);
    const environment = { PATH: `${dirname(weirExecutable)}:${process.env.PATH}` };
    for (const [, zone = "", script = "", promised] of blocks) {
      const command = ["bash", "-e", "-o", "pipefail", "-c", withAddresses(script)];
      const { exitCode, stdout, stderr } = await hosts.clientsIn(zone).run(command, { environment, timeoutMs: 60_000 });
      expect(exitCode, `${script}${stdout}${stderr}`).toBe(0);
      expect(findBroken(promised?.split("\n") ?? [], stdout), stdout).toEqual([]);
    }
    // The sender counts the bytes. The broker of zone-a is the producer's relay, and owns a partition that the consumer reads.
    const [ofZoneA = ""] = await readMetrics();
    for (const api of ["Produce", "Fetch"]) expect(sumSamples(ofZoneA, "weir_relay_bytes_total", { api }), api).toBeGreaterThan(0);
  },
  300_000,
);
