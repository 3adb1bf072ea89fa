/**
 * Writes docs/metrics.md from what a broker really declares: `bun scripts/generate-metrics-docs.ts`. A whole broker is built in memory on metrics that only
 * take note of declarations. A test checks that the document is up to date and that no name in the sources is missing from it.
 */

import { join } from "node:path";
import { ExporterSeries } from "../src/api/exporter/exporter-series.ts";
import { SystemClock } from "../src/base/system/system-clock.ts";
import { SystemRandom } from "../src/base/system/system-random.ts";
import { Trouble } from "../src/base/trouble.ts";
import { makeThreadJobs } from "../src/broker/jobs/system-jobs.ts";
import { makeSystemWorld } from "../src/broker/system-world.ts";
import { COMMIT, KAFKA_VERSION, VERSION } from "../src/broker/version.ts";
import { buildBroker } from "../src/broker/wire-up.ts";
import { NoticeWatch } from "../src/cloud/notice-watch.ts";
import { Lease } from "../src/cluster/lease.ts";
import { declareSlowVolumeMetric } from "../src/cluster/load/volume-watch.ts";
import { ReplicaMetrics } from "../src/cluster/replicas/replica-metrics.ts";
import { loadConfig } from "../src/config/load-config.ts";
import { STANDARD_AUTHORIZER } from "../src/config/security/authorizer-settings.ts";
import { VolumeBudget } from "../src/flow/volume/volume-budget.ts";
import { loadAddon } from "../src/native/load-addon.ts";
import { CredentialWatch } from "../src/objectstore/credential-watch.ts";
import { MemoryStore } from "../src/objectstore/memory-store.ts";
import { MeteredStore } from "../src/objectstore/metered-store.ts";
import { openObjectStore } from "../src/objectstore/open-store.ts";
import { PeerMetrics } from "../src/peer/peer-metrics.ts";
import { declareDecoderMetrics } from "../src/schema/decoder/decoder-metrics.ts";
import { declareConfirmationMetrics } from "../src/storage/wal/confirmations.ts";
import { BucketMeters } from "../src/storage/wal/sides/bucket-report.ts";
import { declareExpressMetrics, declareMirrorMetrics, declareSideMetrics } from "../src/storage/wal/sides/side-metrics.ts";
import { declareTableMetrics } from "../src/table/commit/table-metrics.ts";
import { declareHoldMetrics } from "../src/table/hold/table-hold.ts";
import { declareJobMetrics } from "../src/table/jobs/job-metrics.ts";
import { LoopPauses } from "../src/telemetry/loop-pauses.ts";
import { declareProcessMetrics } from "../src/telemetry/process-metrics.ts";
import type { Logger, Metrics } from "../src/telemetry/telemetry.ts";
import { KAFKA_BEANS, LABELS, UNSTABLE_METRICS } from "./lib/metric-notes.ts";
import { METRIC_SUBJECTS, renderBySubject, renderTable } from "./lib/subjects.ts";

export const METRICS_DOCS_PATH = join(import.meta.dir, "../docs/metrics.md");

export type MetricType = "counter" | "gauge" | "histogram";

export interface DeclaredMetric {
  readonly name: string;
  readonly type: MetricType;
  readonly help: string;
  readonly labelNames: readonly string[];
}

/** Metrics that take note of what is declared, and measure nothing. */
class DeclarationRecorder implements Metrics {
  readonly declared = new Map<string, DeclaredMetric>();

  counter(name: string, help: string, labels = {}) {
    this.note({ name, type: "counter", help, labelNames: Object.keys(labels) });
    return { add: () => {} };
  }

  gauge(name: string, help: string, labels = {}) {
    this.note({ name, type: "gauge", help, labelNames: Object.keys(labels) });
    return { set: () => {} };
  }

  observedGauge(name: string, help: string, _read: () => number, labels = {}): void {
    this.note({ name, type: "gauge", help, labelNames: Object.keys(labels) });
  }

  observedSeries(name: string, help: string, labelNames: readonly string[]): void {
    this.note({ name, type: name.endsWith("_total") ? "counter" : "gauge", help, labelNames });
  }

  observedFamilies(): void {}

  histogram(name: string, help: string, _buckets: readonly number[], labels = {}) {
    this.note({ name, type: "histogram", help, labelNames: Object.keys(labels) });
    return { observe: () => {} };
  }

  private note(metric: DeclaredMetric): void {
    if (!this.declared.has(metric.name)) this.declared.set(metric.name, metric);
  }
}

const silent: Logger = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

/** Everything that a broker with any configuration declares, by name. */
export async function collectMetrics(): Promise<readonly DeclaredMetric[]> {
  const recorder = new DeclarationRecorder();
  const { config } = loadConfig({
    environment: {},
    overrides: [
      "listeners=PLAINTEXT://127.0.0.1:0",
      "http.listener=",
      "cluster.brokers=many",
      "broker.rack=a",
      "client.metrics.enable=true",
      `authorizer.class.name=${STANDARD_AUTHORIZER}`,
    ],
    inMemory: true,
    memoryLimitBytes: 1024 ** 3,
    hostName: "localhost",
  });
  const fail = (error: unknown): never => {
    throw error;
  };
  const clock = new SystemClock();
  declareProcessMetrics(recorder, clock, { version: VERSION, commit: COMMIT, kafka: KAFKA_VERSION });
  const { crc32c } = loadAddon();
  const broker = await buildBroker(config, {
    ...makeSystemWorld(config, silent, fail),
    metrics: recorder,
    openObjectStore: () =>
      openObjectStore(config.objectStore, { clock, random: new SystemRandom(), logger: silent, metrics: recorder, crc32c }),
  });
  for (const { name, help, labelNames } of new ExporterSeries().finish())
    recorder.observedSeries(name, `${help} Needs \`exporter.metrics.enable\`.`, labelNames);
  new ReplicaMetrics(recorder, clock, () => []);
  new BucketMeters(recorder);
  new CredentialWatch(clock, silent, recorder);
  new LoopPauses({ clock, logger: silent, metrics: recorder, readCpuMs: Number });
  makeThreadJobs(config.uploadSizeBytes, recorder, fail);
  declareSideMetrics(
    recorder,
    () => ({ kind: "peer", nodeId: 1 }),
    () => 0,
  );
  declareMirrorMetrics(recorder, () => false);
  declareExpressMetrics(recorder, () => true);
  declareSlowVolumeMetric(recorder, () => false);
  new Lease({ getHolderConfirmedMs: () => 0, clock, logger: silent, metrics: recorder, onBug: fail }).close();
  declareConfirmationMetrics(recorder);
  declareDecoderMetrics(recorder, { length: 0, bytes: 0 });
  declareTableMetrics(recorder, () => []);
  declareHoldMetrics(recorder);
  declareJobMetrics(recorder, Number, Number);
  new PeerMetrics(recorder, () => new Map());
  new VolumeBudget({ stated: {}, clock, logger: silent, metrics: recorder });
  new NoticeWatch({ name: "aws", sources: [] }, { clock, logger: silent, metrics: recorder, onBug: fail }).close();
  await broker.drain("generate-metrics-docs", 10_000);
  await failOnce(recorder, clock);
  return [...recorder.declared.values()].sort((left, right) => (left.name < right.name ? -1 : 1));
}

/** The store's errors are declared when the first of them happens. */
async function failOnce(recorder: Metrics, clock: SystemClock): Promise<void> {
  const store = new MemoryStore(clock);
  store.get = () => Promise.reject(new Trouble({ code: "store-unavailable", message: "away", retryable: true }));
  await new MeteredStore(store, clock, recorder).get("a").catch(() => {});
}

const INTRODUCTION = `# Metrics

*Generated by \`scripts/generate-metrics-docs.ts\`; do not edit.*

\`GET /metrics\` on \`http.listener\` returns these metrics in Prometheus's text format.

- Names end with their unit (\`_seconds\`, \`_bytes\`, \`_blocks\` of 4 KiB). Counters end with \`_total\`. A name without a unit is a number of things. Histograms have \`_bucket\`, \`_sum\` and \`_count\`.
- Most metrics have a fixed number of series. The others grow with the number of groups, topics, partitions, tables, tenants, links, brokers or zones, as their [labels](#labels) show. A metric of [consumer lag](applications.md#lag), tables or tenants has at most 5,000 series.
- A metric that is marked **unstable** shows internals, and may change or disappear in any release. Do not build alerts on it.
- \`exporter.metrics.enable\` adds the [metrics of kafka_exporter](operations.md#dashboards-for-kafka_exporter), with their own limit.
- Names that begin with \`weir_client_\` are [metrics of clients](operations.md#metrics-of-clients), which are shown only if \`client.metrics.enable\` is set.
- The last column names the MBean of Apache Kafka for the same or the nearest value. Units and windows may differ: Kafka's rates are counters here, to be used with \`rate()\`.
- Alert rules: \`packaging/prometheus/weir-alerts.yaml\`. Grafana dashboard: \`packaging/grafana/weir.json\`. What to do about each alert: [alerts.md](alerts.md).
`;

const code = (text: string): string => `\`${text}\``;

/** The unit of a metric, from the ending of its name. */
export function unitOf({ name }: DeclaredMetric): string {
  const stem = name.replace(/_total$/, "");
  return /_(seconds|bytes|blocks)$/.exec(stem)?.[1] ?? "";
}

export function renderMetricsDocs(metrics: readonly DeclaredMetric[]): string {
  const rows = metrics.map((metric) => ({
    name: metric.name.replace(/^weir_/, ""),
    cells: [
      code(metric.name),
      metric.type,
      unitOf(metric),
      metric.labelNames.map(code).join(", "),
      `${UNSTABLE_METRICS.includes(metric.name) ? "**Unstable.** " : ""}${metric.help}${metric.help.endsWith(".") ? "" : "."}`,
      KAFKA_BEANS[metric.name] === undefined ? "" : code(KAFKA_BEANS[metric.name] ?? ""),
    ],
  }));
  const used = new Set(metrics.flatMap(({ labelNames }) => labelNames));
  const labels = Object.entries(LABELS).filter(([name]) => used.has(name));
  return [
    INTRODUCTION,
    renderBySubject(METRIC_SUBJECTS, "##", ["Metric", "Type", "Unit", "Labels", "Meaning", "Kafka's MBean"], rows),
    "\n## Labels\n",
    renderTable(
      ["Label", "Values"],
      labels.map(([name, values]) => [code(name), values]),
    ),
    "",
  ].join("\n");
}

if (import.meta.main) {
  await Bun.write(METRICS_DOCS_PATH, renderMetricsDocs(await collectMetrics()));
  console.log("written to docs/metrics.md");
  process.exit(0);
}
