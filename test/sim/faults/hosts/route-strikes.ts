/** Aimed strikes (`aiming.ts`) at the relay between a client and an owner. */
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../../../src/protocol/messages/alter-partition-reassignments.ts";
import { produceApi } from "../../../../src/protocol/messages/produce.ts";
import type { LogModel } from "../../checkers/history.ts";
import { encodeSimBatch } from "../../workloads/sim-batch.ts";
import { SimConnection } from "../../workloads/sim-client.ts";
import { type ClientPlace, insist } from "../../workloads/sim-clients.ts";
import type { HostAndPort } from "../../workloads/sim-routes.ts";
import { produceRequest } from "../../workloads/transactions/txn-requests.ts";
import { skipLoss } from "../../workloads/zones/cluster-view.ts";
import type { SimHost } from "../../world/sim-hosts.ts";
import { isOfParcel } from "../../world/store-rules.ts";
import { listLedLogs, tryPickVictim } from "./aiming.ts";
import type { Stage, Strike } from "./stage.ts";

/** A client, a partition, and the relay between the client and the owner. */
interface Route {
  readonly place: ClientPlace;
  readonly log: LogModel;
  readonly relay: SimHost;
  readonly owner: SimHost;
  /** Of the owner, at the relay. */
  readonly address: HostAndPort;
}

export const ROUTE_STRIKES = {
  /** A relay is drained or killed, and returns. Its clients get another address twice. */
  "relay-stops": async (stage) => {
    const route = await tryPickRoute(stage);
    if (route === undefined || stage.clients.isHealed()) return;
    const { hosts } = stage;
    const { relay } = route;
    relay.isHeld = true;
    const ending = stage.next(hosts.endListeners, (ended) => ended === relay || undefined, 15_000);
    if (stage.random.chance(70)) hosts.drain(relay);
    else relay.current?.process.kill("at rest");
    await ending;
    await stage.sleep(stage.seconds(0.1, 6));
    relay.isHeld = false;
    hosts.startBroker(relay);
  },

  /** While the owner reads a parcel, the partition moves away and back. The connection's next request must stay behind it. */
  "moves-back": async (stage) => {
    const route = await tryPickRoute(stage);
    if (route === undefined) return;
    const { place, log, owner, address } = route;
    const connection = await SimConnection.open(place.process, place.network, address).catch(skipLoss);
    if (connection === undefined || stage.clients.isHealed()) return;
    place.routes?.adopt(connection);
    const producer = place.history.takeProducerNumber();
    // Only the later batches of a connection take parcels.
    await produce(place, connection, log, producer, 0);
    const until = stage.sleep(1_700);
    void stage.cutFromStore(owner, { kind: "hold-reply", until }, stage.sleep(400), (one) => isOfParcel(one) && one.operation === "get");
    const first = produce(place, connection, log, producer, 1);
    await stage.sleep(400);
    await move(stage, route, stage.random.pick(stage.listOthers(owner)));
    const both = Promise.all([first, produce(place, connection, log, producer, 2)]);
    stage.clients.begin(
      `moves-back-${producer}`,
      both.then(() => connection.close()),
    );
    await stage.sleep(450);
    await move(stage, route, owner);
    await until;
  },
} satisfies Record<string, Strike>;

async function tryPickRoute(stage: Stage): Promise<Route | undefined> {
  const victim = await tryPickVictim(stage, () => true);
  if (victim === undefined) return undefined;
  const owner = victim.host;
  const log = stage.random.pick(listLedLogs(stage, owner));
  const { zone = "" } = stage.random.pick(stage.listOthers(owner));
  const place = stage.clients.place("aimed-client", undefined, { by: "client-id", zone });
  const leader = await place.routes?.tryFind(log);
  const relay = stage.listOthers(owner).find(({ address }) => address === leader?.host);
  return leader && relay && { place, log, relay, owner, address: leader };
}

/** One record without idempotence. */
async function produce(place: ClientPlace, connection: SimConnection, log: LogModel, producer: number, counter: number): Promise<void> {
  const identity = { producerId: -1, producerEpoch: -1, baseSequence: -1, timestampMs: place.process.clock.wallMs() };
  const request = produceRequest(null, [{ log, bytes: encodeSimBatch(producer, counter, [20], identity) }]);
  const answer = (await connection.request(produceApi, 12, request).catch(skipLoss))?.responses[0]?.partitionResponses[0];
  if (answer?.errorCode === 0) log.acknowledge(producer, counter, 1, Number(answer.baseOffset));
}

async function move(stage: Stage, { place, log }: Route, to: SimHost): Promise<void> {
  const nodeId = stage.hosts.tryGetRegistration(to)?.nodeId;
  if (nodeId === undefined) return;
  const partitions = [newReassignablePartition({ partitionIndex: log.partition, replicas: [nodeId] })];
  const request = newAlterPartitionReassignmentsRequest({
    topics: [newReassignableTopic({ name: log.topic, partitions })],
    timeoutMs: 4_000,
  });
  await insist(place, (connection) => connection.request(alterPartitionReassignmentsApi, 0, request));
  await stage.until(() => stage.hosts.tryFindOwner(log) === to, 1_000);
  await stage.sleep(50);
}
