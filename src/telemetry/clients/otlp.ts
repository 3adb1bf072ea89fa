/**
 * Reads the metrics that a client has pushed: OpenTelemetry's `MetricsData` (opentelemetry/proto/metrics/v1/metrics.proto), of which
 * Kafka's clients use gauges and sums.
 *
 *   MetricsData      1: ResourceMetrics ...
 *   ResourceMetrics  2: ScopeMetrics ...
 *   ScopeMetrics     2: Metric ...
 *   Metric           1: name   5: Gauge   7: Sum
 *   Gauge, Sum       1: NumberDataPoint ...   2: temporality (1: delta)   3: is monotonic
 *   NumberDataPoint  4: double   6: sfixed64   8: flags (1: no value)
 *
 * Everything else is passed over: attributes, which clients choose, and histograms.
 */
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";

export interface ClientMetric {
  readonly name: string;
  readonly type: "counter" | "gauge";
  /** True if `value` is the increase of a counter since the last push, and not its total. */
  readonly isDelta: boolean;
  /** The metric's value. If the push has several data points for it, this is their sum for a counter, and their maximum for a gauge. */
  value: number;
}

/** The maximum number of metric names in one push. Further ones are ignored. */
const MAX_METRICS = 1_000;
const DELTA = 1;
const NO_VALUE_FLAG = 1;

type ReadField = (field: number, wireType: WireType, reader: BinaryReader) => boolean;

/** Decodes the gauges and sums of one push. If the bytes are not a valid `MetricsData` message, it throws the protobuf library's error. */
export function readOtlpMetrics(bytes: Uint8Array): readonly ClientMetric[] {
  const metrics = new Map<string, ClientMetric>();
  readMessages(bytes, 1, (resource) =>
    readMessages(resource, 2, (scope) =>
      readMessages(scope, 2, (metric) => {
        const read = readMetric(metric);
        const known = read && metrics.get(read.name);
        if (known !== undefined && read !== undefined) known.value = combine(known.type, known.value, read.value);
        else if (read !== undefined && metrics.size < MAX_METRICS) metrics.set(read.name, read);
      }),
    ),
  );
  return [...metrics.values()];
}

function readMetric(bytes: Uint8Array): ClientMetric | undefined {
  let name = "";
  let data: { readonly isSum: boolean; readonly bytes: Uint8Array } | undefined;
  readFields(bytes, (field, wireType, reader) => {
    if (wireType !== WireType.LengthDelimited) return false;
    if (field === 1) name = reader.string();
    else if (field === 5 || field === 7) data = { isSum: field === 7, bytes: reader.bytes() };
    else return false;
    return true;
  });
  return data === undefined ? undefined : readNumbers(name, data.isSum, data.bytes);
}

function readNumbers(name: string, isSum: boolean, bytes: Uint8Array): ClientMetric | undefined {
  const points: number[] = [];
  let temporality = 0;
  let isMonotonic = false;
  readFields(bytes, (field, wireType, reader) => {
    if (field === 1 && wireType === WireType.LengthDelimited) {
      const value = readPoint(reader.bytes());
      if (value !== undefined) points.push(value);
    } else if (field === 2 && wireType === WireType.Varint) temporality = reader.int32();
    else if (field === 3 && wireType === WireType.Varint) isMonotonic = reader.bool();
    else return false;
    return true;
  });
  if (points.length === 0) return undefined;
  const type = isSum && isMonotonic ? "counter" : "gauge";
  return { name, type, isDelta: type === "counter" && temporality === DELTA, value: points.reduce((a, b) => combine(type, a, b)) };
}

function readPoint(bytes: Uint8Array): number | undefined {
  let value: number | undefined;
  let flags = 0;
  readFields(bytes, (field, wireType, reader) => {
    if (field === 4 && wireType === WireType.Bit64) value = reader.double();
    else if (field === 6 && wireType === WireType.Bit64) value = Number(reader.sfixed64());
    else if (field === 8 && wireType === WireType.Varint) flags = reader.uint32();
    else return false;
    return true;
  });
  return (flags & NO_VALUE_FLAG) === 0 ? value : undefined;
}

/**
 * Combines two data points of a metric into the sum for a counter, or the maximum for a gauge. A number wins over NaN, which Java clients
 * push for a gauge that has no value yet.
 */
function combine(type: ClientMetric["type"], left: number, right: number): number {
  if (type === "counter") return left + right;
  return Number.isNaN(left) || right > left ? right : left;
}

/** Calls `read` for each field of a protobuf message. If `read` returns false, it has not consumed the field, which is then skipped. */
function readFields(bytes: Uint8Array, read: ReadField): void {
  const reader = new BinaryReader(bytes);
  while (reader.pos < reader.len) {
    const [field, wireType] = reader.tag();
    if (!read(field, wireType, reader)) reader.skip(wireType, field);
  }
}

/** Calls `read` with each embedded message that has the protobuf field number `wanted`. */
function readMessages(bytes: Uint8Array, wanted: number, read: (message: Uint8Array) => void): void {
  readFields(bytes, (field, wireType, reader) => {
    if (field !== wanted || wireType !== WireType.LengthDelimited) return false;
    read(reader.bytes());
    return true;
  });
}
