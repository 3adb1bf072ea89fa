/** The choice between lanes and parcels with AWS's prices, and what `weir cluster cost` learns of it. */
import { expect, test } from "bun:test";
import { sumZoneCosts } from "../../../src/client/admin/zones/zone-costs.ts";
import { COSTS_CALL } from "../../../src/protocol/cost-report.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../src/protocol/messages/describe-cluster.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { isOfParcel } from "../world/store-rules.ts";
import { listValues, ScriptedZones } from "./scripted-zones.ts";

const random = new SeededRandom(1);
const makeNoise = (length: number): string => random.fillBytes(new Uint8Array(length)).toBase64().slice(0, length);

function readCosts(cluster: ScriptedZones) {
  const request = newDescribeClusterRequest({ unknownTaggedFields: COSTS_CALL.request.write(null) });
  const responses = [1, 2, 3].map((nodeId) => cluster.connect(nodeId).send(describeClusterApi, 0, request)()!);
  return sumZoneCosts(responses.map((response) => COSTS_CALL.answer.read(response)!))!;
}

test("a small load takes lanes and asks no bucket, and a record enters a zone once for three consumers", () => {
  const cluster = new ScriptedZones({ prices: ["zone.compression=off"] });
  const parcelKeys: string[] = [];
  cluster.addStoreRule((request) => void (isOfParcel(request) && parcelKeys.push(request.key)));
  const value = makeNoise(20_000);
  const [waiting, alsoWaiting] = [1, 2].map(() => cluster.connect(3).fetch({ 0: 0 }, 5_000));
  expect(cluster.connect(2).produce(0, value)()).toBe(0);
  const late = cluster.connect(3).fetch({ 0: 0 });
  expect([waiting!(), alsoWaiting!(), late()].map(listValues)).toEqual([[value], [value], [value]]);
  expect([cluster.listWays(), parcelKeys]).toEqual([["Fetch lane", "Produce lane"], []]);
  const { relayed, topics } = readCosts(cluster);
  const batchBytes = topics[0]!.produced.crossed;
  expect(topics[0]).toMatchObject({ produced: { relayed: 0 }, fetched: { crossed: 3 * batchBytes, relayed: 0 } });
  expect(relayed!.sentBytes).toBe(2 * batchBytes);
  cluster.finish();
});

test("a load that pays for parcels takes them, and returns to the lane when it has fallen", () => {
  // A parcel to the cluster's bucket pays from about 20 kB.
  const cluster = new ScriptedZones({ prices: ["zone.price=0.4", "zone.compression=off"] });
  const producer = cluster.connect(2);
  const values: string[] = [];
  const produce = (length: number): void =>
    expect(producer.produce(0, values[values.push(makeNoise(length)) - 1]!)()).toBe(values.length - 1);
  const countChanges = (): number => cluster.events.filter(({ event }) => event === "relay.way-changed").length;
  produce(100);
  expect(cluster.listWays()).toEqual(["Produce lane"]);
  for (let count = 0; count < 3; count++) produce(50_000);
  expect([cluster.listWays(), countChanges()]).toEqual([["Produce lane", "Produce parcel"], 1]);
  for (let count = 0; count < 12; count++) {
    produce(100);
    cluster.run(200);
  }
  expect(countChanges()).toBe(2);
  expect(cluster.read(0)).toEqual(values);
  cluster.finish();
});

test("records whose parcels cannot be read count as crossed, in both directions", () => {
  const cluster = new ScriptedZones();
  cluster.addStoreRule((request) => (isOfParcel(request) && request.operation === "get" ? { kind: "refuse" } : undefined));
  expect(cluster.connect(2).produce(0, "one")()).toBe(0);
  expect(listValues(cluster.connect(3).fetch({ 0: 0 }, 5_000)())).toEqual(["one"]);
  const { relayed, topics } = readCosts(cluster);
  const { produced, fetched } = topics[0]!;
  expect([produced.relayed, fetched.relayed, fetched.crossed]).toEqual([0, 0, produced.crossed]);
  expect(relayed!.failedBytes).toBeGreaterThanOrEqual(2 * produced.crossed);
  expect(topics[0]!.advice).toBe("all does not pay");
  cluster.finish();
});
