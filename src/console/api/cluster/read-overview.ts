/** Builds the HTTP API's overview of the cluster: health, totals and counts, as far as the user may describe them. */

import { readAddressedNode } from "../../../api/http-user-addresses.ts";
import { askBrokers } from "../../../client/admin/ask-brokers.ts";
import { readAttention } from "../../../client/admin/read-attention.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { startListing } from "../../../client/start-listing.ts";
import { addTo } from "../../../protocol/stats-report.ts";
import type { ConsoleServices } from "../../console-services.ts";
import { addTopics, estimateLatency, nameRates } from "../stats/add-stats.ts";
import type { Rates } from "../stats/stats-schemas.ts";
import type { ClusterOverview } from "./cluster-schemas.ts";

const BUSIEST_TOPICS = 5;
const NEWEST_EVENTS = 6;

const bytesOf = ({ producedBytes, fetchedBytes }: Rates): number => producedBytes + fetchedBytes;
const sum = (values: readonly number[]): number => values.reduce((left, right) => left + right, 0);
const addAll = (lists: readonly (readonly number[])[]): number[] => lists.reduce<number[]>(addTo, []);

export async function readOverview(kafka: KafkaClient, { clock, version, commit }: ConsoleServices): Promise<ClusterOverview> {
  const asked = await askBrokers(kafka, { topics: "busiest", isSurveyed: true }, readAddressedNode);
  const { home, reports, missing } = asked;
  const survey = home.survey!;
  const { judgement, members: brokers, history } = await readAttention(kafka, asked, NEWEST_EVENTS);
  const seesAny = brokers !== undefined || survey.topics > 0;
  const shares = [...reports.values()];
  const ofBrokers = shares.flatMap(({ vitals }) => vitals ?? []);
  const [fullest] = ofBrokers.toSorted(
    (left, right) => right.walUsedBytes / right.walCapacityBytes - left.walUsedBytes / left.walCapacityBytes,
  );
  const storedBytes = survey.uploadedBytes + sum(shares.map(({ tailBytes }) => tailBytes));
  return {
    atMs: clock.wallMs(),
    clusterId: survey.clusterId,
    version,
    commit,
    ...judgement,
    events: history ? { items: [...history.events], total: history.total } : null,
    totals: seesAny ? { ...nameRates(addAll(shares.map(({ rates }) => rates))), storedBytes } : null,
    latency: estimateLatency(home.vitals?.latencyBoundsMs ?? [], addAll(ofBrokers.map(({ latencies }) => latencies))),
    counts: {
      topics: seesAny ? survey.topics : null,
      partitions: seesAny ? survey.partitions : null,
      offlinePartitions: seesAny ? survey.offlinePartitions : null,
      brokers: brokers?.length ?? null,
      servingBrokers: brokers?.filter(({ state }) => state === "serving").length ?? null,
      connections: brokers ? sum(ofBrokers.map(({ connections }) => connections)) : null,
    },
    wal: fullest ? { usedBytes: fullest.walUsedBytes, capacityBytes: fullest.walCapacityBytes } : null,
    busiestTopics: Array.from(await addTopics(startListing({ clock }), shares), ([name, stats]) => ({ name, ...stats }))
      .filter((topic) => bytesOf(topic) > 0)
      .sort((left, right) => bytesOf(right) - bytesOf(left))
      .slice(0, BUSIEST_TOPICS),
    missing: seesAny ? missing : [],
  };
}
