// Slow: `npm test` leaves this file to CI.
/** Prometheus itself parses the rules and the dashboard's queries, and evaluates the rules of a cluster on invented series. */
import { describe, expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { TemporaryFolder } from "../../support/temporary.ts";
import { repositoryRoot, runTool, testIf } from "../../support/tools.ts";

const promtool = Bun.which("promtool", { PATH: `${join(repositoryRoot, "build/prometheus/usr/bin")}:${process.env.PATH}` });
const testWithPromtool = testIf(promtool !== null, "needs promtool (see .ci/install)");
const RULES = join(repositoryRoot, "packaging/prometheus/weir-alerts.yaml");
const MINUTES = 150;

/** JSON is YAML too. */
async function expectAccepted(verb: "check" | "test", content: object): Promise<void> {
  using folder = new TemporaryFolder("promtool");
  const file = join(folder.path, "input.yaml");
  writeFileSync(file, JSON.stringify(content));
  const { exitCode, stdout, stderr } = await runTool([promtool ?? "", verb, "rules", file]);
  expect(exitCode === 0 ? "" : stdout + stderr).toBe("");
}

/** Metric -> a constant, or promtool's notation with a sample for each minute. `undefined` removes the metric. */
type Broker = Readonly<Record<string, number | string | undefined>>;

const mark = (name: string): string => `weir_broker_mark{mark="${name}"}`;
const moves = (reason: string): string => `weir_balance_moves_total{reason="${reason}"}`;
const relayed = (way: string): string => `weir_relay_bytes_total{way="${way}"}`;
const closed = (reason: string): string => `weir_connections_closed_by_broker_total{reason="${reason}"}`;
const letters = (result: string): string => `weir_share_dead_letters_total{result="${result}"}`;
const errors = (cause: string): string => `weir_request_errors_total{api="Produce",error="ANY",cause="${cause}"}`;
const link = (metric: string): string => `weir_link_${metric}{link="east"}`;
const table = (lagSeconds: number | string, intervalSeconds = 60, stopped: number | string = 0): Broker => ({
  weir_table_lag_seconds: lagSeconds,
  weir_table_interval_seconds: intervalSeconds,
  weir_table_stopped: stopped,
});
const certificate = (days: number, dueDays?: number): Broker => ({
  'weir_certificate_expiry_seconds{listener="SSL"}': days * 86_400,
  'weir_certificate_renewal_due_seconds{listener="SSL"}': dueDays && dueDays * 86_400,
});
const infinite = (samples: number): string => Array(samples).fill("+Inf").join(" ");
const backfill = (recordsLeft: string): Broker => ({ [link("lag_seconds")]: infinite(MINUTES + 1), [link("lag_records")]: recordsLeft });
const HEALTHY: Broker = {
  ...{ weir_cluster_use: 0.5, weir_cluster_brokers_wanted: 3, weir_broker_use: 0.5, weir_broker_saturated: 0, weir_balance_planner: 0 },
  ...Object.fromEntries(["leaving", "operator", "slow", "notice"].map((name) => [mark(name), 0])),
  [moves("load")]: 7,
  [relayed("parcel")]: `0+1000x${MINUTES}`,
  [relayed("peer")]: 0,
};

function listSeries(job: string, instance: string, broker: Broker): object[] {
  return Object.entries({ ...HEALTHY, ...broker }).flatMap(([metric, value]) => {
    const [name, label = ""] = metric.split(/[{}]/);
    const series = `${name}{job="${job}",instance="${instance}",${label}}`;
    return value === undefined ? [] : [{ series, values: typeof value === "number" ? `${value}+0x${MINUTES}` : value }];
  });
}

const all = (broker: Broker): Broker[] => [broker, broker, broker];
const first = (broker: Broker): Broker[] => [broker, {}, {}];
const hot = { weir_broker_use: 0.9 };

/** The brokers a, b and c, and the alerts that fire at the end, as NAME or NAME INSTANCE. */
const cases: Readonly<Record<string, readonly [readonly Broker[], ...string[]]>> = {
  "a healthy cluster": [all({})],
  "high use": [all({ weir_cluster_use: 0.85 }), "WeirClusterUseHigh"],
  "high use for five minutes": [all({ weir_cluster_use: "0.5+0x145 1+0x4" })],
  "a fourth broker is wanted": [all({ weir_cluster_brokers_wanted: 4 }), "WeirTooFewBrokers"],
  "a fourth broker is wanted for one window": [all({ weir_cluster_brokers_wanted: "3+0x115 4+0x34" })],
  "a broker that is kept empty neither counts nor lowers the mean": [
    first({ [mark("operator")]: 1, weir_broker_use: 0 }),
    "WeirTooFewBrokers",
  ],
  "no broker has the figures": [all({ weir_cluster_use: undefined, weir_cluster_brokers_wanted: undefined }), "WeirScalingFiguresMissing"],
  "one broker lacks the figures": [first({ weir_cluster_use: undefined, weir_cluster_brokers_wanted: undefined })],
  "one broker is far above the mean": [first(hot), "WeirImbalance a"],
  "an imbalance of an hour": [first({ weir_broker_use: "0.5+0x90 0.9+0x59" })],
  "an imbalance at low use": [[{ weir_broker_use: 0.2 }, { weir_broker_use: 0.01 }, { weir_broker_use: 0.01 }]],
  "moves without an end": [first({ [moves("load")]: `0+1x${MINUTES}` }), "WeirBalancerChurn"],
  "many moves in ten minutes": [first({ [moves("load")]: "0+0x130 0+500x9 4500+0x9" })],
  "moves for brokers that join": [first({ [moves("join")]: `0+1x${MINUTES}` })],
  "a busy event loop": [[{ weir_event_loop_busy_ratio: 0.85 }, { weir_event_loop_busy_ratio: 0.7 }, {}], "WeirEventLoopBusy a"],
  "an event loop that is full for eight minutes": [first({ weir_event_loop_busy_ratio: "0.3+0x142 1+0x7" })],
  "a neighbour that does not start": [first({ weir_machine_brokers_down: 1 }), "WeirBrokerDown a"],
  "a neighbour that is just restarting": [first({ weir_machine_brokers_down: "0+0x149 1" })],
  "a saturated broker": [first({ weir_broker_saturated: 1 }), "WeirBrokerSaturated a"],
  "a slow broker": [first({ [mark("slow")]: 1 }), "WeirBrokerSlow a"],
  "a broker that cannot write": [first({ [mark("unwritable")]: 1 }), "WeirBrokerCannotWrite a", "WeirTooFewBrokers"],
  "a broker that cannot read": [first({ [mark("unreadable")]: 1 }), "WeirBrokerCannotRead a", "WeirTooFewBrokers"],
  "an unreachable broker that is just being tried again": [first({ [mark("unreachable")]: "1+0x147 0+0x2" }), "WeirBrokerUnreachable a"],
  "a broker whose clients may have stopped": [first({ [mark("unproven")]: 1 })],
  "a side in the cluster's bucket instead of a fast one": [
    first({ weir_wal_side_fast: 0, weir_wal_mirror_degraded: 1 }),
    "WeirSideNotFast a",
  ],
  "a side that has left its fast bucket two minutes ago": [first({ weir_wal_side_fast: "1+0x147 0+0x2" })],
  "a degraded mirror without express:": [first({ weir_wal_mirror_degraded: 1 }), "WeirMirrorDegraded a"],
  "uploads that stall": [first({ 'weir_work_stalled_seconds{work="uploads"}': 150 }), "WeirWorkStalled a"],
  "merging that falls behind": [first({ weir_merge_lag_seconds: `0+40x${MINUTES}` }), "WeirMergingBehind a"],
  "a long pass of merging": [first({ weir_merge_lag_seconds: "0+0x85 0+60x64" })],
  "a tenth of the relayed bytes cross": [first({ [relayed("peer")]: `0+100x${MINUTES}` }), "WeirRelayedBytesCross a"],
  "a hundredth of them cross": [first({ [relayed("peer")]: `0+10x${MINUTES}` })],
  "they crossed for a minute": [first({ [relayed("peer")]: "0+0x144 5000+0x5" })],
  "client state near its limit": [
    first({ weir_application_state_bytes: `90+0x${MINUTES}`, weir_application_state_limit_bytes: `100+0x${MINUTES}` }),
    "WeirApplicationStateFull",
  ],
  "a group that falls behind": [first({ weir_group_lag_seconds: `0+60x${MINUTES}` }), "WeirGroupLagging"],
  "a warning about an application": [first({ 'weir_findings{code="group-stuck",severity="warning"}': 1 }), "WeirApplicationFinding"],
  "a note about an application": [first({ 'weir_findings{code="group-stuck",severity="info"}': 1 })],
  "a group that is ten minutes behind": [first({ weir_group_lag_seconds: 600 })],
  "a group that was reset a moment ago": [first({ weir_group_lag_seconds: "0+0x148 5000 4000" })],
  "an old record in a queue": [first({ weir_share_oldest_unfinished_seconds: 1000 }), "WeirShareRecordsOld"],
  "a record that has waited for ten minutes": [first({ weir_share_oldest_unfinished_seconds: 600 })],
  "more dead letters": [first({ [letters("sent")]: "3+0x144 4+0x5" }), "WeirDeadLetters"],
  "the first dead letter": [first({ [letters("sent")]: "_x145 1+0x5" }), "WeirDeadLetters"],
  "dead letters of an hour ago": [first({ [letters("sent")]: "_x90 1+0x60", [letters("dropped")]: "_x145 0+0x5" })],
  "a dropped dead letter": [first({ [letters("dropped")]: "_x145 1+0x5" }), "WeirDeadLettersDropped"],
  "a link that follows": [
    all({ [link("lag_seconds")]: 0.3, [link("lag_records")]: 40, [link("problems")]: 0, [link("source_in_use")]: 0 }),
  ],
  "a link that falls behind": [first({ [link("lag_seconds")]: "0+0x140 60+60x9" }), "WeirLinkLossWindow"],
  "a link that is behind for a moment": [first({ [link("lag_seconds")]: "0+0x149 600" })],
  "a first backfill": [all(backfill(`0 900000-1000x${MINUTES - 1}`))],
  "a backfill does not hide the lag of another broker": [
    [backfill(`900000-1000x${MINUTES}`), { [link("lag_seconds")]: 90 }, {}],
    "WeirLinkLossWindow",
  ],
  "a backfill that is slower than the source": [first(backfill(`900000+1000x${MINUTES}`)), "WeirLinkBackfillStalled"],
  "a new topic in a link that followed": [
    first({ [link("lag_seconds")]: `0+0x125 ${infinite(25)}`, [link("lag_records")]: "0+0x125 900000-1000x24" }),
  ],
  "a stopped topic": [first({ [link("problems")]: 1 }), "WeirLinkProblem"],
  "a source that restarts": [first({ [link("problems")]: "0+0x148 1+0x1" })],
  "a client that was at the source a moment ago": [first({ [link("source_in_use")]: "0+0x147 1 0 0" }), "WeirLinkSourceInUse"],
  "more skipped offsets": [first({ [link("skipped_offsets_total")]: "0+0x144 70+0x5" }), "WeirLinkOffsetsSkipped"],
  "offsets skipped before the first scrape": [first({ [link("skipped_offsets_total")]: "_x145 70+0x5" }), "WeirLinkOffsetsSkipped"],
  "offsets skipped an hour ago": [first({ [link("skipped_offsets_total")]: "0+0x90 70+0x59" })],
  "a table that falls behind": [first(table(`0+60x${MINUTES}`)), "WeirTableLagging"],
  "a table that is ten minutes behind": [first(table(600))],
  "a table that commits once a day": [first(table(86_500, 86_400))],
  "a stopped table, which is also behind": [first(table(5_000, 60, 1)), "WeirTableStopped"],
  "a table that was stopped for a moment": [first(table(0, 60, "0+0x149 1"))],
  "another gap in a table": [first({ weir_table_gap_offsets_total: "3+0x144 70+0x5" }), "WeirTableGap"],
  "a gap before the first scrape": [first({ weir_table_gap_offsets_total: "_x145 70+0x5" }), "WeirTableGap"],
  "a gap of an hour ago": [first({ weir_table_gap_offsets_total: "0+0x90 70+0x59" })],
  "a client that is rejected every minute": [first({ [errors("client")]: `0+1x${MINUTES}` }), "WeirClientsRejected"],
  "a client that was rejected a moment ago": [first({ [errors("client")]: "0+0x144 500+0x5" })],
  "requests that time out": [first({ [errors("broker")]: `0+1x${MINUTES}` }), "WeirRequestsFail a"],
  "requests that timed out during a takeover": [first({ [errors("broker")]: "0+0x148 900+0x1" })],
  "partitions that move all the time": [all({ [errors("routine")]: `0+1000x${MINUTES}` })],
  "a fresh certificate for seven days": [first(certificate(7, 5.25))],
  "a certificate for seven days on its last day": [first(certificate(1, -0.75)), "WeirCertificateExpires a"],
  "a certificate with seven days left and no metric of its renewal": [first(certificate(7)), "WeirCertificateExpires a"],
  "connections that end with a bad frame": [first({ [closed("frame-size")]: `0+60x${MINUTES}` }), "WeirRequestErrors a"],
  "connections that follow a change of relays": [first({ [closed("former-address")]: `0+60x${MINUTES}` })],
  "nothing is relayed": [all({ [relayed("parcel")]: 0 })],
};

describe("Prometheus", () => {
  testWithPromtool(
    "raises the alerts of a cluster when they apply, and none for a healthy cluster beside it",
    async () => {
      const tests = Object.entries(cases).map(([name, [brokers, ...alerts]]) => ({
        name,
        interval: "1m",
        input_series: ["a", "b", "c"].flatMap((instance, at) => [
          ...listSeries("weir", instance, brokers[at] ?? {}),
          ...listSeries("other", instance, {}),
        ]),
        promql_expr_test: [
          {
            expr: 'count by (alertname, job, instance) (ALERTS{alertstate="firing"})',
            eval_time: `${MINUTES}m`,
            exp_samples: alerts.map((alert) => {
              const [alertname, instance] = alert.split(" ");
              return {
                labels: `{alertname="${alertname}",job="weir"${instance === undefined ? "" : `,instance="${instance}"`}}`,
                value: 1,
              };
            }),
          },
        ],
      }));
      await expectAccepted("test", { rule_files: [RULES], evaluation_interval: "5m", tests });
    },
    300_000,
  );

  testWithPromtool("raises an alert for a backup's CronJob that has not succeeded for two hours, or never", async () => {
    const sample = (metric: string, cronjob: string, minute: number) => ({
      series: `kube_cronjob_${metric}{namespace="streams",cronjob="${cronjob}"}`,
      values: `${60 * minute}+0x${MINUTES}`,
    });
    const series = [
      ...["weir-backup", "late-weir-backup", "never-weir-backup", "postgres-backup"].map((name) => sample("created", name, 0)),
      sample("created", "new-weir-backup", MINUTES - 110),
      sample("status_last_successful_time", "weir-backup", MINUTES - 110),
      sample("status_last_successful_time", "late-weir-backup", MINUTES - 130),
    ];
    const firing = {
      expr: 'count by (cronjob) (ALERTS{alertname="WeirBackupOld",alertstate="firing"})',
      eval_time: `${MINUTES}m`,
      exp_samples: ["late", "never"].map((name) => ({ labels: `{cronjob="${name}-weir-backup"}`, value: 1 })),
    };
    const tests = [{ interval: "1m", input_series: series, promql_expr_test: [firing] }];
    await expectAccepted("test", { rule_files: [RULES], evaluation_interval: "5m", tests });
  });

  testWithPromtool("notices a broker that is down in a job of any name, and a job that has lost all its brokers", async () => {
    const [always, until] = ["1+0x60", "1+0x29 stale"];
    const series = Object.entries({
      well: { up: always, weir_build_info: always },
      down: { up: "1+0x29 0+0x30", weir_build_info: until },
      gone: { up: until, weir_build_info: until },
      postgres: { up: "0+0x60" },
    }).flatMap(([job, metrics]) =>
      Object.entries(metrics).map(([name, values]) => ({ series: `${name}{job="${job}",instance="a"}`, values })),
    );
    const firing = {
      expr: 'count by (alertname, job) (ALERTS{alertstate="firing"})',
      eval_time: "60m",
      exp_samples: ['{alertname="WeirFenced",job="down"}', '{alertname="WeirNoBrokers",job="gone"}'].map((labels) => ({
        labels,
        value: 1,
      })),
    };
    const tests = [{ interval: "1m", input_series: series, promql_expr_test: [firing] }];
    await expectAccepted("test", { rule_files: [RULES], evaluation_interval: "5m", tests });
  });

  testWithPromtool("parses every query of the dashboard", async () => {
    const dashboard = readFileSync(join(repositoryRoot, "packaging/grafana/weir.json"), "utf8").replaceAll("$__rate_interval", "1m");
    const { panels } = JSON.parse(dashboard) as { readonly panels: readonly { readonly targets?: readonly { readonly expr: string }[] }[] };
    const rules = panels.flatMap(({ targets }) => targets ?? []).map(({ expr }, at) => ({ record: `query_${at}`, expr }));
    await expectAccepted("check", { groups: [{ name: "dashboard", rules }] });
  });
});

testWithPromtool("the manual's rule for the exporter's lag fires in time, although its series has a gap", async () => {
  using folder = new TemporaryFolder("exporter-rule");
  const page = readFileSync(join(repositoryRoot, "docs/operations.md"), "utf8");
  const rules = Bun.YAML.parse(/^- alert: ConsumerLag[^`]+/m.exec(page)![0]);
  const file = join(folder.path, "rules.yaml");
  writeFileSync(file, JSON.stringify({ groups: [{ name: "lag", rules }] }));
  const labels = { consumergroup: "billing", topic: "orders" };
  const series = {
    series: 'kafka_consumergroup_lag{consumergroup="billing",topic="orders",partition="0"}',
    values: "20000+0x4 stale 20000+0x9",
  };
  const alerts = [{ eval_time: "11m", alertname: "ConsumerLag", exp_alerts: [{ exp_labels: labels }] }];
  await expectAccepted("test", { rule_files: [file], tests: [{ interval: "1m", input_series: [series], alert_rule_test: alerts }] });
});
