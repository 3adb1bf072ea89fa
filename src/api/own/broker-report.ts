/** Reports every broker's state, its WAL, its relays, and whether it is cordoned, for `weir cluster brokers`. */

import type { TimeSlices } from "../../base/time-slices.ts";
import { listMarks } from "../../metadata/balance/marks.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { listRelayPorts, type RelayPort } from "../../metadata/maps/relay-ports.ts";
import { BROKERS_CALL, type BrokerReportFields, type RelayReport } from "../../protocol/broker-report.ts";
import type { RequestContext } from "../handler.ts";
import { PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import type { OwnService } from "./own-service.ts";
import { startReport } from "./own-service.ts";

type Services = Pick<ApiServices, "admin" | "clock" | "metadata">;

/** The time to wait for a broker's report. A broker that does not respond within it is shown as silent. */
const REPORT_WITHIN_MS = 1_000;
/**
 * Caches the number of partitions that each broker leads, for each snapshot of the cluster metadata (`ImageView`). A snapshot never
 * changes, and an open web console asks for the counts every two seconds.
 */
const countsOfImage = new WeakMap<ImageView, Promise<ReadonlyMap<number, number>>>();

export const BROKERS_SERVICE: OwnService<Services, null, readonly BrokerReportFields[]> = {
  call: BROKERS_CALL,
  permission: PERMISSIONS[60].reports,
  answer: reportBrokers,
};

async function reportBrokers(
  { metadata, admin, clock }: Services,
  _request: null,
  context: RequestContext,
): Promise<readonly BrokerReportFields[]> {
  const racks = new Map(metadata.image.brokers().map(({ nodeId, rack }) => [nodeId, rack] as const));
  const marks = new Map(
    metadata.image
      .brokers()
      .filter(isRunning)
      .map((broker) => [broker.nodeId, listMarks(metadata.image, broker)]),
  );
  const reports = await admin.describeBrokers(REPORT_WITHIN_MS);
  const wals = await admin.describeWals(reports);
  const counts = await countsOfImage.getOrInsertComputed(metadata.image, (image) => countPartitions(image, startReport({ clock })));
  const relayPorts = Map.groupBy(
    listRelayPorts(metadata.image).filter(({ relay }) => !admin.isDown(relay)),
    ({ owner }) => owner,
  );
  return reports.map(({ nodeId, condition, walPlace, walId, startedAtMs, build, busyShare, machine }) => ({
    id: nodeId,
    rack: racks.get(nodeId) ?? null,
    state: condition,
    wal: walPlace,
    walId,
    sinceMs: startedAtMs ?? null,
    partitions: counts.get(nodeId) ?? 0,
    marks: marks.get(nodeId) ?? [],
    ...wals.get(nodeId),
    version: build?.version ?? null,
    commit: build?.commit ?? null,
    busyShare: busyShare ?? null,
    machine: machine?.name ?? null,
    machineId: machine?.id ?? null,
    relays: reportRelays(relayPorts.get(nodeId) ?? [], context.connection.listenerName),
  }));
}

function reportRelays(ports: readonly RelayPort[], ownListener: string): readonly RelayReport[] {
  return Array.from(
    Map.groupBy(ports, ({ zone }) => zone),
    ([zone, ofZone]) => {
      const { host = null, port = null } = ofZone.find(({ listenerName }) => listenerName === ownListener) ?? {};
      return { zone, broker: ofZone[0]!.relay, listeners: ofZone.map(({ listenerName }) => listenerName), host, port };
    },
  );
}

/** Counts the partitions by the node id of their leader. */
async function countPartitions(image: ImageView, slices: TimeSlices): Promise<ReadonlyMap<number, number>> {
  const counts = new Map<number, number>();
  for (const { topicId, partitionCount } of image.topics()) {
    if (slices.isOver) await slices.next();
    for (let partition = 0; partition < partitionCount; partition++) {
      const owner = image.getPartition(topicId, partition)?.ownerNodeId ?? -1;
      counts.set(owner, (counts.get(owner) ?? 0) + 1);
    }
  }
  return counts;
}
