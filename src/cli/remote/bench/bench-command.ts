/** Runs `weir bench`. It handles signals, prints the progress on stderr and the result on stdout, and writes the HTML report. */
import { assert } from "../../../base/assert.ts";
import type { Clock } from "../../../base/clock.ts";
import type { Trouble } from "../../../base/trouble.ts";
import { Bench } from "../../../bench/bench.ts";
import type { BenchLoad, BenchWorld } from "../../../bench/bench-options.ts";
import { type ClusterFacts, ClusterWatch } from "../../../bench/cluster/cluster-facts.ts";
import { addReportedLosses } from "../../../bench/cluster/run-events.ts";
import { renderReport } from "../../../bench/report/render-report.ts";
import { describeLoad } from "../../../bench/result-words.ts";
import type { KafkaClientOptions } from "../../../client/kafka-client.ts";
import { SystemProcessor } from "../../../machine/processor.ts";
import { loadAddon } from "../../../native/load-addon.ts";
import { renderJson } from "../../output.ts";
import { isHangUpIgnored, onStopSignal } from "../../stop-signals.ts";
import { writeLine } from "../../terminal.ts";
import type { BrokerFlags, BrokerSession } from "../broker-session.ts";
import { withProperties } from "./producer-properties.ts";
import { renderProgress, renderReadingProgress, renderResult } from "./render-bench.ts";
import { checkReportFile, writeReportFile } from "./report-file.ts";
import { describeSetting } from "./run-setting.ts";

const CLIENT_ID = "weir-bench";
const DEFAULT_CLIENT_ID = "weir-cli";
const STOP_STEPS = [
  "stopping, and checking the records that were written; press Ctrl-C again to skip the check",
  "removing the topic and the groups; press Ctrl-C again to leave them behind",
];

/**
 * Runs `weir bench`, and returns its exit code. The code is 0 only if the verification of the acknowledged records has passed and any
 * requested report was written. The benchmark continues if stdout or stderr is closed.
 */
export async function runBench(
  session: BrokerSession,
  asked: BenchLoad,
  flags: BrokerFlags & { readonly report?: string },
): Promise<number> {
  const { client, output, print, warn } = session;
  const { report: reportPath } = flags;
  assert(session.properties !== undefined, "the subcommand has named its properties");
  const load = withProperties(asked, session.properties, warn);
  if (reportPath !== undefined) checkReportFile(reportPath);
  const world = makeWorld(client.options);
  const watch = new ClusterWatch(world.client, load.durationMs);
  let cluster: ClusterFacts | undefined;
  let unwritten: Trouble | undefined;
  const bench = new Bench(world, load, {
    onBegin: async ({ topic }, completed) => {
      await watch.begin();
      writeLine(2, `${describeLoad(completed)}, in the topic ${topic}`);
    },
    onProgress: (progress) => writeLine(2, renderProgress(progress, load)),
    onLoadEnd: () => watch.endLoad(),
    onReadingProgress: (progress) => writeLine(2, renderReadingProgress(progress)),
    onViolation: ({ message }) => writeLine(2, `violation: ${message}`),
    // The report is written before the topic is removed, because the removal takes a minute if the cluster is down.
    onEnd: async (checked) => {
      cluster = await watch.end(checked.startedAtMs);
      const result = addReportedLosses(checked, cluster.events);
      if (reportPath !== undefined)
        unwritten = writeReportFile(reportPath, renderReport(result, cluster, describeSetting(load, flags, client.options)));
      return result;
    },
    onLeftOver: ({ topic }, { message }) => warn(`the topic ${topic} or its groups are left behind: ${message}`),
  });
  stopOnSignals(bench, client.options.clock);
  const result = await bench.run().finally(() => watch.close());
  assert(cluster !== undefined, "a run with a result has called onEnd");
  if (output !== "json") writeLine(2, "");
  await print(output === "json" ? renderJson({ ...result, cluster }) : renderResult(result, cluster));
  if (unwritten !== undefined) throw unwritten;
  if (reportPath !== undefined) writeLine(2, `The report is in ${reportPath}`);
  return result.verdict === "passed" ? 0 : 1;
}

function stopOnSignals(bench: Bench, clock: Clock): void {
  let stopCount = 0;
  const stop = (): void => {
    const step = STOP_STEPS[stopCount++];
    if (step === undefined) {
      bench.abandon();
      process.exit(1);
    }
    writeLine(2, step);
    bench.stop();
  };
  onStopSignal(clock, stop);
  if (isHangUpIgnored()) return;
  // SIGHUP stops the benchmark only if it is not stopping already, because a closing terminal can send it several times. Further stop
  // requests would skip the verification of the records or the removal of the topic.
  process.on("SIGHUP", () => {
    if (stopCount === 0) stop();
  });
}

/**
 * Builds the benchmark's dependencies. Its Kafka client behaves like an application's, so a member of a tenant sees topic names without the
 * tenant's prefix. The CLI's callbacks for requests, retries and silent brokers are dropped, because they would slow the benchmark down.
 */
function makeWorld({ onRequest: _request, onRetrying: _retrying, onSilence: _silence, ...options }: KafkaClientOptions): BenchWorld {
  const processor = new SystemProcessor();
  const clientId = options.clientId === DEFAULT_CLIENT_ID ? CLIENT_ID : options.clientId;
  const hasBusyTime = !Number.isNaN(processor.readBusyMs());
  return {
    client: { ...options, clientId, usesShortNames: true },
    codecs: loadAddon(),
    readBusyMs: () => (hasBusyTime ? processor.readBusyMs() : processor.readUsedMs()),
  };
}
