/** Weir's own commands with relays, when `zone.subnets` puts the commands into a zone. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Check } from "../../../../src/cli/doctor/doctor-rows.ts";
import type { ZoneCosts } from "../../../../src/client/admin/zones/zone-costs.ts";
import type { RelayReport } from "../../../../src/protocol/broker-report.ts";
import { waitUntil } from "../../../chaos/cluster/stage.ts";
import { TestAuthority } from "../../../support/certificates.ts";
import { sumSamples } from "../../../support/metric-samples.ts";
import { getFreePortRun } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

testIf(hasWeir, weirMissing)(
  "commands reach a broker through its relay, show its own address, and try the relays' ports",
  async () => {
    using folder = new TemporaryFolder("zoned-commands");
    const authority = new TestAuthority();
    const write = (name: string, text: string): string => {
      writeFileSync(join(folder.path, name), text);
      return join(folder.path, name);
    };
    const client = write("client.properties", `security.protocol=SSL\nssl.ca.location=${write("ca.pem", authority.cert)}\n`);
    const configure = (nodeId: number, zone: string, certified: { host?: string } = {}) => {
      const kafkaPort = getFreePortRun(3);
      const { key, cert } = authority.issue("broker", certified);
      const settings = {
        ...{ "node.id": `${nodeId}`, "cluster.brokers": "many", listeners: `SSL://127.0.0.1:${kafkaPort}` },
        ...{ wal: `file:${join(folder.path, `wal-${nodeId}`)}?size=256MiB`, "object.store": `file:${join(folder.path, "store")}` },
        ...{ "broker.rack": zone, "zone.subnets": "a=127.0.0.0/8", "zone.relay.ports": `${kafkaPort + 1}-${kafkaPort + 2}` },
        "ssl.keystore.location": write(`broker-${nodeId}.pem`, key + cert),
      };
      return { folder: folder.path, kafkaPort, settings };
    };
    const ofRelay = configure(1, "a");
    await using relay = await WeirProcess.start(ofRelay);
    await using owner = await WeirProcess.start(configure(2, "b"));
    const toCommand = (words: string) => [
      weirExecutable,
      ...words.split(" "),
      "--bootstrap-server",
      relay.bootstrap,
      "--command-config",
      client,
    ];
    const weir = (words: string): Promise<string> => mustRunTool(toCommand(words));
    const listLeaders = async (): Promise<number[]> =>
      JSON.parse(await weir("topic describe orders --output json"))[0].partitions.map(({ leaderId }: { leaderId: number }) => leaderId);
    const listBrokers = async (): Promise<{ port: number; relays: RelayReport[] }[]> =>
      JSON.parse(await weir("cluster brokers --output json"));
    const waitForRelays = (counts: number[]) =>
      waitUntil("the relays serve", async () => (await listBrokers()).map(({ relays }) => relays.length).join() === counts.join());
    const readRelayRows = async (command: string[]): Promise<string[]> =>
      (JSON.parse((await runTool([...command, "--output", "json"])).stdout) as Check[])
        .filter(({ check }) => check.startsWith("relay"))
        .map(({ check, verdict, detail }) => `${check} ${verdict}: ${detail}`);

    await waitForRelays([1, 1]);
    expect(await listBrokers()).toMatchObject([
      { port: relay.kafkaPort, relays: [{ zone: "b", broker: 2, listeners: ["SSL"], port: owner.kafkaPort + 1 }] },
      { port: owner.kafkaPort, relays: [{ zone: "a", broker: 1, listeners: ["SSL"], port: relay.kafkaPort + 1 }] },
    ]);
    expect(JSON.parse(await weir("cluster --output json")).brokers).toMatchObject([{ port: relay.kafkaPort }, { port: owner.kafkaPort }]);
    expect(await readRelayRows(toCommand("cluster checklist"))).toEqual([
      "relays ok: each zone has a relay for each broker of the other zones",
      "relay ports ok: from this machine, each port leads to its broker (2 tried)",
    ]);
    const overrides = Object.entries(ofRelay.settings).flatMap((entry) => ["--override", entry.join("=")]);
    expect(await readRelayRows([weirExecutable, "doctor", "--override", "cloud=none", ...overrides])).toEqual([
      "relays ok: for the clients of a, on the listeners SSL",
      expect.stringMatching(/^relay ports ok/),
      "relay ports of broker 1 ok: each port responds (1 tried)",
      "relay ports of broker 2 ok: each port responds (1 tried)",
    ]);

    await weir("topic create orders --partitions 2 --config weir.balance=false");
    await weir("cluster move orders --to 2");
    expect(await listLeaders()).toEqual([2, 2]);
    await mustRunTool(toCommand("produce orders"), { stdin: "one\n" });
    expect(await weir("consume orders --from beginning --until-end --timeout-ms 10000")).toBe("one\n");
    expect(sumSamples(await relay.metrics(), "weir_relay_bytes_total", { api: "Produce" })).toBeGreaterThan(0);
    expect(sumSamples(await owner.metrics(), "weir_relay_bytes_total", { api: "Fetch" })).toBeGreaterThan(0);
    const { topics, direct, relayed, relayAdvice }: ZoneCosts = JSON.parse(await weir("cluster cost --output json")).zones;
    const laneBytes = topics[0]!.produced.crossed + topics[0]!.fetched.crossed;
    expect({ topics, relayed }).toMatchObject({ topics: [{ laneBytes }], relayed: { laneBytes, bucketBytes: 0 } });
    expect({ direct, relayAdvice }).toEqual({ direct: undefined, relayAdvice: [] });
    expect(JSON.parse(await weir("cluster drain 2 --output json"))).toEqual({ drained: 2, moved: 2, remainingReplicas: [] });
    expect(await listLeaders()).toEqual([1, 1]);

    // The relay of a third zone has a certificate for another host, and its range is too small for a second broker.
    const ofThird = configure(3, "c", { host: "elsewhere.example" });
    ofThird.settings["zone.relay.ports"] = `${ofThird.kafkaPort + 1}-${ofThird.kafkaPort + 1}`;
    await using _third = await WeirProcess.start(ofThird);
    await waitForRelays([2, 1, 2]);
    expect(await readRelayRows(toCommand("cluster checklist"))).toEqual([
      "relays failed: c has no relay for broker 2",
      expect.stringMatching(`^relay ports failed: 127.0.0.1:${ofThird.kafkaPort + 1} cannot be reached .*(altnames|certificate)`),
    ]);
  },
  300_000,
);
