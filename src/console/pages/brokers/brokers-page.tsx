/** The page "Brokers". */
import type { Broker, BrokerList } from "../../api/cluster/cluster-schemas.ts";
import {
  Await,
  Card,
  Command,
  formatCount,
  formatInteger,
  formatPercent,
  Notice,
  PageHeader,
  Stat,
  Stats,
  UNKNOWN,
  useApi,
  useServerEvent,
} from "../kit/kit.ts";
import { AttentionList } from "../overview/attention-list.tsx";
import { BrokerCard } from "./broker-card.tsx";
import { MovesCard } from "./moves-card.tsx";
import "./brokers.css";

export function BrokersPage() {
  const loaded = useApi<BrokerList>("/brokers");
  return (
    <>
      <PageHeader
        title="Brokers"
        description="A broker keeps only its newest records, in its WAL. So a partition moves without being copied."
      />
      <Await loaded={loaded}>{(first) => <LiveBrokers loaded={first} onChange={loaded.reload} />}</Await>
    </>
  );
}

function LiveBrokers({ loaded, onChange }: { loaded: BrokerList; onChange: () => void }) {
  const live = useServerEvent<BrokerList>("brokers");
  const list = live !== undefined && live.atMs > loaded.atMs ? live : loaded;
  const { missing, balance } = list;
  const brokers = [...list.brokers, ...list.removed].sort((left, right) => left.id - right.id);
  const serving = brokers.filter(({ state }) => state === "serving");
  const zones = [...new Set(serving.flatMap(({ zone }) => zone ?? []))].sort();
  const isAlone = brokers.length === 1;
  const members = brokers.filter(({ state, failure }) => state !== "left" || (failure?.status === "lost" && failure.isRecent)).length;
  const machines = [...new Set(brokers.map(identifyMachine))].map((id) => brokers.filter((broker) => identifyMachine(broker) === id));
  const renderCard = (broker: Broker) => <BrokerCard key={broker.id} broker={broker} list={list} onChange={onChange} />;
  const lacking = missing.filter(({ id }) => serving.some((broker) => broker.id === id));
  return (
    <>
      {lacking.length > 0 && (
        <Notice tone="warning" title="Some stats are missing">
          {lacking.map(({ id, reason }) => (
            <p key={id}>
              Broker {id}: {reason}.
            </p>
          ))}
        </Notice>
      )}
      {!isAlone && (
        <Stats>
          <Stat label="Serving" value={`${serving.length} of ${members}`} hint="Brokers" />
          <Stat label="Zones" value={zones.length || UNKNOWN} hint={zones.join(", ") || "broker.rack is not set"} />
          <Stat
            label="Partitions"
            value={formatInteger(brokers.reduce((sum, { partitions }) => sum + partitions, 0))}
            hint="With those of internal topics"
          />
          <Stat
            label="Cluster use"
            value={formatPercent(balance.clusterUse)}
            hint={balance.brokersWanted === null ? "Not reported yet" : `The load needs ${formatCount(balance.brokersWanted, "broker")}`}
          />
        </Stats>
      )}
      {list.failures.length > 0 && (
        <Card flush title="Failures of the last day">
          <AttentionList label="Failures of the last day" items={list.failures} nowMs={list.atMs} />
        </Card>
      )}
      {machines.some((ofMachine) => ofMachine.length > 1 && identifyMachine(ofMachine[0]!) !== null) ? (
        machines.map((ofMachine) => (
          <section key={identifyMachine(ofMachine[0]!)} class="brokers-machine">
            <h2>
              {nameMachine(ofMachine[0]!)} <span class="muted">· {formatCount(ofMachine.length, "broker")}</span>
            </h2>
            <div class="brokers-grid">{ofMachine.map(renderCard)}</div>
          </section>
        ))
      ) : (
        <div class="brokers-grid">
          {brokers.map(renderCard)}
          {isAlone && <GrowCard isSingle={balance.mode === "single"} />}
        </div>
      )}
      {!isAlone && <MovesCard list={list} />}
    </>
  );
}

/** Of a machine whose brokers have all failed, only the host is known. */
const identifyMachine = ({ machine, machineId, hasFailed }: Broker): string | null => machineId ?? (hasFailed ? machine : null);

const nameMachine = (broker: Broker): string =>
  broker.machine === null || identifyMachine(broker) === null ? "Unknown machine" : `Machine ${broker.machine}`;

function GrowCard({ isSingle }: { isSingle: boolean }) {
  return (
    <Card title="This cluster has one broker">
      <div class="stack">
        <p>
          With more brokers, Weir spreads the partitions by load, and another broker takes over when one fails. This page then shows the
          moves.
        </p>
        <p class="muted">
          {isSingle && "This broker runs with cluster.brokers=one. With cluster.brokers=many, others can join it. "}A broker joins when it
          starts with the same object.store. To try three brokers on one machine:
        </p>
        <Command text="weir start --override brokers=3" />
      </div>
    </Card>
  );
}
