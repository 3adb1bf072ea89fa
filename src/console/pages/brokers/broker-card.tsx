/** One broker: its state, its load and its WAL. */
import type { Broker, BrokerList, WalSide } from "../../api/cluster/cluster-schemas.ts";
import {
  Badge,
  Card,
  Facts,
  formatAgo,
  formatByteRate,
  formatBytes,
  formatCount,
  formatDuration,
  formatInteger,
  formatPercent,
  formatTime,
  Meter,
  Notice,
  QuotingText,
  type Tone,
  toSentence,
  UNKNOWN,
  UserText,
} from "../kit/kit.ts";
import { DrainButton, DrainProgress } from "./drain.tsx";
import { ForgetButton } from "./forget.tsx";

type Words = Readonly<Record<string, readonly [string, Tone]>>;

const STATES: Words = {
  serving: ["Serving", "ok"],
  draining: ["Stopping", "info"],
  silent: ["Silent", "danger"],
  stopped: ["Stopped", "warning"],
  left: ["Left", "neutral"],
  failed: ["Failed", "danger"],
};
const MARKS: Words = {
  operator: ["Kept empty", "info"],
  leaving: ["Leaving", "info"],
  slow: ["Slow", "warning"],
  unwritable: ["Cannot write", "warning"],
  unreadable: ["Cannot read", "warning"],
  unproven: ["Awaits clients", "info"],
  unreachable: ["Unreachable", "warning"],
  keyless: ["No token keys", "warning"],
  notice: ["Cloud notice", "warning"],
};
const SURVIVALS: Words = {
  nothing: ["Does not survive a crash", "warning"],
  process: ["Survives a crash", "neutral"],
  machine: ["Survives the loss of a machine", "ok"],
  zone: ["Survives the loss of a zone", "ok"],
  "all-machines": ["Survives the loss of all machines", "ok"],
};

function WordBadge({ words, name, dot = false }: { words: Words; name: string; dot?: boolean }) {
  const [text, tone] = words[name] ?? [name, "neutral"];
  return (
    <Badge tone={tone} dot={dot}>
      {text}
    </Badge>
  );
}

export function BrokerCard({ broker, list, onChange }: { broker: Broker; list: BrokerList; onChange: () => void }) {
  const { id, zone, state, rates, latency, load, wal } = broker;
  const isAlone = list.brokers.length === 1;
  const title = (
    <span class="row">
      Broker {id} <WordBadge words={STATES} name={broker.hasFailed ? "failed" : state} dot />
      {broker.marks.map((mark) => (
        <WordBadge key={mark} words={MARKS} name={mark} />
      ))}
    </span>
  );
  const about = [
    zone,
    broker.isController && !isAlone && "controller",
    broker.version && `Weir ${broker.version}${broker.commit === null ? "" : ` (${broker.commit})`}`,
    broker.sinceMs && `started ${formatAgo(broker.sinceMs, list.atMs).replaceAll(" ", "\u00a0")}`,
  ];
  const mayDrain = list.mayAlter && state === "serving" && !isAlone;
  const mayForget = list.mayAlter && state === "left" && broker.partitions === 0;
  return (
    <Card
      title={title}
      description={about.filter(Boolean).join(" · ")}
      actions={
        mayDrain ? (
          <DrainButton broker={broker} list={list} onChange={onChange} />
        ) : (
          mayForget && <ForgetButton id={id} onChange={onChange} />
        )
      }
    >
      <div class="stack brokers-body">
        <Troubles broker={broker} />
        <DrainProgress broker={broker} list={list} />
        {state === "left" ? (
          <Absence broker={broker} />
        ) : (
          <Facts
            items={[
              ["Partitions", formatInteger(broker.partitions)],
              ["Produced", formatByteRate(rates?.producedBytes)],
              ["Consumed", formatByteRate(rates?.fetchedBytes)],
              ["Connections", formatInteger(broker.connections)],
              ["Produce p50", formatDuration(latency?.p50Ms)],
              ["Produce p99", formatDuration(latency?.p99Ms)],
            ]}
          />
        )}
        {state !== "left" && (
          <Gauge label="Event loop" share={broker.busyShare} text={broker.busyShare === null ? "not reported" : "busy"} />
        )}
        {load && (
          <Gauge
            label={load.isSaturated ? "Load (saturated)" : "Load"}
            share={load.use}
            text={`${formatByteRate(load.workBytes)} of ${formatByteRate(load.capacityBytes)}`}
          />
        )}
        {wal.use && (
          <Gauge
            label="WAL"
            share={wal.use.usedBytes / wal.use.capacityBytes}
            text={`${formatBytes(wal.use.usedBytes)} of ${formatBytes(wal.use.capacityBytes)}`}
          />
        )}
        {wal.sides.length > 0 && (
          <div class="brokers-part">
            <div class="row">
              <h3 class="grow">WAL replicas</h3>
              {wal.survives && <WordBadge words={SURVIVALS} name={wal.survives} />}
            </div>
            <Lines lines={wal.sides.map(describeSide)} />
            {wal.reason && <p class="muted small">{toSentence(wal.reason)}</p>}
            {wal.caveat && <p class="muted small">{toSentence(wal.caveat)}</p>}
          </div>
        )}
        {broker.addresses.length > 0 && state !== "left" && (
          <div class="brokers-part">
            <h3>Addresses</h3>
            <Lines
              lines={broker.addresses.map(({ listener, address, protocol }) => [
                listener,
                listener === protocol ? address : `${address} (${protocol})`,
              ])}
            />
          </div>
        )}
      </div>
    </Card>
  );
}

function Absence({ broker: { hasFailed, failure } }: { broker: Broker }) {
  if (!hasFailed || failure === null) return <p class="muted">It has left the cluster.</p>;
  return (
    <p class="muted">
      It failed at <span class="nowrap">{formatTime(failure.atMs)}</span>, and its partitions were failed over.
      {failure.replacedBy !== null && ` Broker ${failure.replacedBy} has replaced it.`}
    </p>
  );
}

function describeSide({ kind, place, holder, holderZone }: WalSide): readonly [string, string] {
  if (kind === "peer") return ["Peer", `broker ${holder}${holderZone === null ? "" : ` in ${holderZone}`}`];
  return [kind === "device" ? "Device" : "Bucket", place || UNKNOWN];
}

function Lines({ lines }: { lines: readonly (readonly [string, string])[] }) {
  return (
    <dl class="brokers-lines">
      {lines.map(([name, value]) => (
        <div key={name}>
          <dt class="muted">{name}</dt>
          <dd>
            <UserText text={value} mono truncate />
          </dd>
        </div>
      ))}
    </dl>
  );
}

function Gauge({ label, share, text }: { label: string; share: number | null; text: string }) {
  return (
    <div class="brokers-gauge">
      <div class="row small">
        <span class="strong">{label}</span>
        <span class="grow">{formatPercent(share)}</span>
        <span class="muted">{text}</span>
      </div>
      {share !== null && <Meter share={share} tone={share >= 0.95 ? "danger" : share >= 0.8 ? "warning" : "info"} />}
    </div>
  );
}

function Troubles({ broker: { problems, isReady, warnings, wal, takeover, waitingPartitions, waits, state } }: { broker: Broker }) {
  const by = takeover?.by === null ? "A starting broker or a command" : `Broker ${takeover?.by}`;
  const errors = [
    state === "silent" && "It does not respond",
    waitingPartitions > 0 && `Offline until its WAL is recovered: ${formatCount(waitingPartitions, "partition")}`,
    ...waits.map(({ message, remedy }) => `${message} ${remedy}`),
    ...problems.map((problem) => (isReady ? `It serves clients, but ${problem}` : `Not ready: ${problem}`)),
  ];
  const notes = [
    takeover?.phase === "suspected" && `${by} suspects that it has failed`,
    takeover?.phase === "evacuating" && `${by} is recovering its WAL (attempt ${takeover.attempt})`,
    wal.degraded && `Its WAL is degraded: ${wal.degraded}`,
    ...warnings,
  ];
  const show = (tone: Tone, texts: readonly (string | false | null)[]) =>
    texts.some(Boolean) && (
      <Notice tone={tone}>
        {texts.map(
          (text) =>
            text && (
              <p key={text}>
                <QuotingText text={toSentence(text)} />
              </p>
            ),
        )}
      </Notice>
    );
  return (
    <>
      {show("danger", errors)}
      {show("warning", notes)}
    </>
  );
}
