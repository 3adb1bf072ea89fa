import { expect, test } from "bun:test";
import type { Transport } from "../../../../src/base/transport.ts";
import { nonRetryable } from "../../../../src/base/trouble.ts";
import { namePortsToOpen } from "../../../../src/cli/doctor/doctor-machine.ts";
import { checkRelayRange, checkRelaySettings, type RelayMachine } from "../../../../src/cli/doctor/doctor-relays.ts";
import type { Check } from "../../../../src/cli/doctor/doctor-rows.ts";
import { listRelayPorts } from "../../../../src/metadata/maps/relay-ports.ts";
import { toRouteEntry } from "../../../../src/metadata/maps/relay-routes.ts";
import { OwnResourceType } from "../../../../src/metadata/own-resources.ts";
import { ConfigResourceType } from "../../../../src/protocol/config-resource.ts";
import { load } from "../../config/config-rig.ts";
import { type ImagePlan, makeImage } from "../../support/make-image.ts";

const ZONED = ["broker.rack=a", "cluster.brokers=many", "listeners=PLAINTEXT://:9092"];
const PORTS = "zone.relay.ports=19100-19199";
const THREE_ZONES = ["a", "b", "c"].map((rack, at) => ({ nodeId: at + 1, rack }));

const loadZoned = (...lines: string[]) => load({ lines: [...ZONED, ...lines] }).config;
const show = (rows: readonly Check[]): string[] => rows.map(({ verdict, detail }) => `${verdict}: ${detail}`);

function makeMachine(lines: string[], plan?: Partial<ImagePlan>): RelayMachine {
  return { configs: [loadZoned(...lines)], image: plan && makeImage({ brokers: THREE_ZONES, ...plan }), ownNodeIds: new Set([1]) };
}

const setForAll = (value: string) => ({
  configs: [{ resourceType: ConfigResourceType.BROKER, resourceName: "", name: "zone.relay", value }],
});

function route(owner: number, port: number, relayEpoch = 1) {
  const [name, value] = toRouteEntry({ owner, zone: "a", relay: 1, relayEpoch, ports: new Map([["PLAINTEXT", port]]) });
  return { resourceType: OwnResourceType.RELAY_ROUTE, resourceName: "", name, value };
}

function checkRange(machine: RelayMachine, busy: readonly number[] = [], reserved = ""): string[] {
  const listen: Transport["listen"] = ({ port }) => {
    if (busy.includes(port)) throw nonRetryable("listener-failed", "the port is in use", "choose another");
    return { port, close: () => {} };
  };
  return show(checkRelayRange(machine, { listen }, (path) => (path.endsWith("port_range") ? "32768\t60999\n" : `${reserved}\n`)));
}

test("a broker that is not meant to relay gets no rows", () => {
  for (const machine of [makeMachine([]), makeMachine([PORTS, "zone.relay=none"], {})])
    expect([...checkRelaySettings(machine), ...checkRange(machine)]).toEqual([]);
});

test("zone.relay without ports fails, whether the file or the cluster sets it", () => {
  for (const machine of [makeMachine(["zone.relay=all"]), makeMachine(["zone.relay=reads"]), makeMachine([], setForAll("all"))])
    expect(show(checkRelaySettings(machine))).toEqual(["failed: zone.relay.ports is not set"]);
  expect(show(checkRelaySettings(makeMachine([PORTS])))).toEqual(["ok: for the clients of a, on the listeners PLAINTEXT"]);
});

test("while an upgrade has turned relays off, missing ports are a warning", () => {
  expect(show(checkRelaySettings(makeMachine(["zone.relay=all"], setForAll("none"))))).toEqual([
    "warning: zone.relay.ports is not set",
    expect.stringMatching(/^warning: the cluster's zone.relay=none/),
  ]);
});

test("a listener behind a forwarded port gets a warning", () => {
  const machine = makeMachine([PORTS, "advertised.listeners=PLAINTEXT://gateway:19092"]);
  expect(show(checkRelaySettings(machine))).toEqual([expect.stringMatching(/^warning: listener PLAINTEXT is behind a forwarded port/)]);
});

test("the range must not include a port of any broker of the machine", () => {
  const first = makeMachine(["zone.relay.ports=9093-9120"]);
  expect(checkRange(first)).toEqual([expect.stringMatching(/^ok/)]);
  const second = loadZoned("listeners=PLAINTEXT://:9093", "peer.listener=:9120");
  expect(checkRange({ ...first, configs: [...first.configs, second] })).toEqual([
    "failed: 9093-9120 includes 9093 (listeners), 9120 (peer.listener)",
  ]);
});

test("too few free ports for this machine's routes fail, and none to spare is a warning", () => {
  const judge = (busy: number[], plan: Partial<ImagePlan> = {}) => checkRange(makeMachine(["zone.relay.ports=19100-19103"], plan), busy);
  expect(judge([])).toEqual(["ok: 19100-19103 has enough free ports for 2 brokers in other zones and 1 listener"]);
  expect(judge([19100])[0]).toStartWith("warning: 19100-19103 has 3 free ports, and should have 4");
  expect(judge([19100, 19101, 19102])[0]).toStartWith("failed");
  // Another machine of the zone takes one of the two routes.
  expect(judge([19100, 19101, 19102], { brokers: [...THREE_ZONES, { nodeId: 4, rack: "a" }] })[0]).toStartWith("warning");
  // The running relay of this machine has opened these ports.
  expect(judge([19100, 19101], { configs: [route(2, 19100), route(3, 19101)] })[0]).toStartWith("ok");
});

test("ephemeral ports are a warning, unless the kernel reserves all of them", () => {
  const judge = (reserved: string) => checkRange(makeMachine(["zone.relay.ports=32700-32799"]), [], reserved).slice(1);
  for (const reserved of ["", "32768-32798"])
    expect(judge(reserved)).toEqual(["warning: 32700-32799 overlaps the ports of outgoing connections, 32768-60999"]);
  expect(judge("8080,32768-32798,32799")).toEqual([]);
});

test("the ports to open include the range", () => {
  expect(namePortsToOpen([loadZoned(PORTS)])[0]?.detail).toEndWith("19100-19199 for clients of relays");
});

test("the port of a relay's former process, and one for a broker that is gone, are not listed", () => {
  const image = makeImage({ brokers: THREE_ZONES, configs: [route(2, 19100), route(3, 19101, 0), route(9, 19102)] });
  expect(listRelayPorts(image)).toMatchObject([{ owner: 2, relay: 1, zone: "a", host: "127.0.0.1", port: 19100 }]);
});
