/**
 * Describes a benchmark run for its report: version, machine, security and command line. Of the client's properties, it shows only those
 * for security and batching.
 */

import { hideSecrets } from "../../../base/hide-secrets.ts";
import { renderDecimalBytes } from "../../../base/text/render-bytes.ts";
import { toShellWord } from "../../../base/text/shell-word.ts";
import type { BenchLoad } from "../../../bench/bench-options.ts";
import type { RunSetting } from "../../../bench/report/render-report.ts";
import { describeVersion } from "../../../broker/version.ts";
import type { KafkaClientOptions } from "../../../client/kafka-client.ts";
import { getSecurityProtocol } from "../../../client/settings/client-security.ts";
import { showTopicValue } from "../../../config/sources/harmless-values.ts";
import { describeMachine } from "../../../machine/describe-machine.ts";
import type { BrokerFlags } from "../broker-session.ts";

const TIME_UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1_000],
] as const;

function showTime(ms: number): string {
  const [unit, size] = TIME_UNITS.find(([, each]) => ms % each === 0) ?? ["ms", 1];
  return `${ms / size}${unit}`;
}

/** Returns the command line that repeats this run. It spells out the defaults, so that another release produces the same load. */
function renderCommand(load: BenchLoad, { bootstrapServer, commandConfig, commandProperty }: BrokerFlags): string {
  const options: (readonly [string, string | number | undefined])[] = [
    ["bootstrap-server", bootstrapServer && hideSecrets(bootstrapServer)],
    [
      "command-config",
      commandConfig !== undefined || commandProperty.some((text) => !/^(batch\.size|linger\.ms)=/.test(text)) ? "FILE" : undefined,
    ],
    ["command-property", load.batchBytes === undefined ? undefined : `batch.size=${load.batchBytes}`],
    ["command-property", load.lingerMs === undefined ? undefined : `linger.ms=${load.lingerMs}`],
    ["duration", showTime(load.durationMs)],
    ["rate", load.rate],
    ["record-size", load.recordBytes],
    ["values", load.values],
    ["keys", load.keys],
    ["partitions", load.partitions],
    ["producers", load.producers],
    ["groups", load.groups],
    ["compression", load.compression],
    ["replication-factor", load.replicationFactor],
    ["stall", showTime(load.stallMs)],
    ...load.topicConfigs.map(([name, value]) => ["topic-config", `${name}=${showTopicValue(name, value)}`] as const),
  ];
  const words = options.flatMap(([name, value]) => (value === undefined ? [] : [`--${name}`, toShellWord(String(value))]));
  return ["weir", "bench", ...words, ...(load.transactions ? ["--transactions"] : [])].join(" ");
}

/**
 * Describes the version, machine, security and command line of a benchmark run, for its report. `load` holds the options of `weir bench`,
 * such as the rate and the record size.
 */
export function describeSetting(
  load: BenchLoad,
  flags: BrokerFlags,
  { tls, login }: Pick<KafkaClientOptions, "tls" | "login">,
): RunSetting {
  const { cpus, cpuModel, memoryBytes, architecture, kernel } = describeMachine();
  const protocol = getSecurityProtocol({ tls, login });
  return {
    version: describeVersion(),
    machine: `${cpus} × ${cpuModel ?? "CPU"}, ${renderDecimalBytes(memoryBytes)}, ${architecture} ${kernel}`,
    security: login === undefined ? protocol : `${protocol}, ${login.mechanism}`,
    command: renderCommand(load, flags),
  };
}
