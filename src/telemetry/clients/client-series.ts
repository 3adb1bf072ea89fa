/**
 * Stores the metrics that clients have pushed, and shows them in /metrics as `weir_client_NAME`, with one series for each metric and
 * client. Clients choose the metric names, so the total number of series is limited. The attributes that a client adds to a metric are not
 * shown.
 */
import type { Counter, Metrics, ObservedFamily, Series } from "../telemetry.ts";
import type { ClientMetric } from "./otlp.ts";

/** The maximum number of series for all clients together. Each series adds some microseconds to a scrape. */
const SERIES_MAX = 5_000;
const MAX_NAME_CHARACTERS = 200;
const MAX_LABEL_CHARACTERS = 200;
const LABEL_NAMES = ["user", "client_id", "client_instance_id"] as const;

interface Value {
  readonly type: ClientMetric["type"];
  value: number;
}

/** The latest values of the metrics that one client has pushed, and the labels with which /metrics shows them. */
export class ClientSeries {
  readonly labels: Readonly<Record<(typeof LABEL_NAMES)[number], string>>;
  readonly values = new Map<string, Value>();

  constructor(user: string, clientId: string, instanceId: string) {
    const shorten = (text: string): string => text.slice(0, MAX_LABEL_CHARACTERS).toWellFormed();
    this.labels = { user: shorten(user), client_id: shorten(clientId), client_instance_id: instanceId };
  }
}

export class ClientSeriesTable {
  readonly #clients = new Set<ClientSeries>();
  readonly #omitted: Counter;
  #size = 0;

  constructor(metrics: Metrics) {
    this.#omitted = metrics.counter(
      "weir_telemetry_omitted_total",
      "Values pushed by clients that /metrics does not show, because there are too many series, or a name or value is not usable.",
    );
    metrics.observedFamilies(() => this.#listFamilies());
  }

  record(client: ClientSeries, metrics: readonly ClientMetric[]): void {
    this.#clients.add(client);
    for (const { name: given, type, isDelta, value } of metrics) {
      const name = nameSeries(given, type);
      const known = client.values.get(name);
      const total = isDelta ? (known?.value ?? 0) + value : value;
      // A negative or non-finite value of a counter would make /metrics fail, so it is omitted.
      const isUsable = (type === "gauge" || (value >= 0 && total < Number.POSITIVE_INFINITY)) && name.length <= MAX_NAME_CHARACTERS;
      if (isUsable && known?.type === type) known.value = total;
      else if (isUsable && known === undefined && this.#size < SERIES_MAX) {
        client.values.set(name, { type, value: total });
        this.#size++;
      } else this.#omitted.add(1);
    }
  }

  forget(client: ClientSeries): void {
    if (this.#clients.delete(client)) this.#size -= client.values.size;
  }

  #listFamilies(): Iterable<ObservedFamily> {
    const families = new Map<string, ObservedFamily & { readonly series: Series[] }>();
    for (const { labels, values } of this.#clients) {
      for (const [name, { type, value }] of values) {
        let family = families.get(name);
        if (family === undefined) {
          family = { name, type, help: "Pushed by clients.", labelNames: LABEL_NAMES, series: [] };
          families.set(name, family);
        }
        // A metric name has one type. A client that reports another type for it is left out.
        if (family.type === type) family.series.push({ labels, value });
      }
    }
    return families.values();
  }
}

/** `org.apache.kafka.producer.record.send.total` becomes `weir_client_producer_record_send_total`. */
function nameSeries(name: string, type: ClientMetric["type"]): string {
  const plain = name.replace(/^org\.apache\.kafka\./, "").replaceAll(/[^a-zA-Z0-9_]/g, "_");
  return `weir_client_${plain}${type === "counter" && !plain.endsWith("_total") ? "_total" : ""}`;
}
