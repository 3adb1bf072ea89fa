/** Drains a broker, shows the progress, and undrains it. */
import { useRef, useState } from "preact/hooks";
import type { Broker, BrokerList, DrainStart } from "../../api/cluster/cluster-schemas.ts";
import { api, Button, Checkbox, FormDialog, formatCount, formatInteger, Meter, Notice, toast } from "../kit/kit.ts";

interface DrainProps {
  broker: Broker;
  list: BrokerList;
}

export function DrainButton({ broker, list, onChange }: DrainProps & { onChange: () => void }) {
  const [dialog, setDialog] = useState<"drain" | "undrain">();
  const [keepEmpty, setKeepEmpty] = useState(true);
  const { id, partitions } = broker;
  const action = broker.marks.includes("operator") ? "undrain" : "drain";
  const hasOthers = list.brokers.some((other) => other.id !== id && other.state === "serving");
  const close = () => setDialog(undefined);
  const drain = async () => {
    const { moving, hidden } = await api<DrainStart>(`/brokers/${id}/drain`, { method: "POST", body: { keepEmpty } });
    if (hidden > 0) toast(`You may not see ${formatCount(hidden, "partition")} of broker ${id}, so this drain leaves them out`, "danger");
    else toast(`Moving ${formatCount(moving, "partition")} away from broker ${id}`);
    onChange();
  };
  const undrain = async () => {
    await api(`/brokers/${id}/undrain`, { method: "POST" });
    toast(`Broker ${id} receives partitions again`);
    onChange();
  };
  const verb = action === "drain" ? "Drain" : "Undrain";
  return (
    <>
      <Button small label={`${verb} broker ${id}`} disabled={action === "drain" && !hasOthers} onClick={() => setDialog(action)}>
        {verb}
      </Button>
      {dialog === "drain" && (
        <FormDialog title={`Drain broker ${id}`} submitLabel="Drain" onSubmit={drain} onClose={close}>
          <p>
            This moves {formatCount(partitions, "partition")} to the other brokers. Producers pause briefly, and no record is lost. The
            broker keeps running.
          </p>
          <Checkbox
            label="Keep it empty"
            value={keepEmpty}
            onChange={setKeepEmpty}
            hint="Until it is undrained or restarted. The WAL replicas that it stores move too. Otherwise the balancer may move partitions back."
          />
        </FormDialog>
      )}
      {dialog === "undrain" && (
        <FormDialog title={`Undrain broker ${id}`} submitLabel="Undrain" onSubmit={undrain} onClose={close}>
          <p>The broker receives new partitions again, and the balancer may move others to it.</p>
        </FormDialog>
      )}
    </>
  );
}

export function DrainProgress({ broker: { id, partitions, marks, state }, list }: DrainProps) {
  const isMarked = marks.includes("operator") || marks.includes("leaving") || state === "draining";
  const moving = list.moves.filter((move) => move.from === id && (move.state === "running" || move.state === "waiting"));
  const isEmptying = isMarked || (partitions > 0 && moving.reduce((sum, { count }) => sum + count, 0) >= partitions);
  // The progress bar needs the number of partitions that the broker had when the drain began. No broker stores that, so the highest number
  // that this browser tab has seen is used.
  const total = useRef(partitions);
  total.current = isEmptying ? Math.max(total.current, partitions) : partitions;
  if (!isEmptying) return null;
  const replicaCount = list.brokers.filter(({ wal }) => wal.sides.some(({ holder }) => holder === id)).length;
  if (partitions === 0 && replicaCount > 0) {
    return (
      <Notice tone="info">
        It has no partitions, and still stores {formatCount(replicaCount, "WAL replica")}. Stop it only with SIGTERM, which moves replicas
        first.
      </Notice>
    );
  }
  if (partitions === 0) return <Notice tone="ok">Drained. It has no partitions, and can be stopped.</Notice>;
  return (
    <div class="brokers-gauge" role="status">
      <div class="row small">
        <span class="strong grow">Draining</span>
        <span class="muted">
          {formatInteger(partitions)} of {formatCount(total.current, "partition")} left
        </span>
      </div>
      <Meter share={1 - partitions / total.current} tone="ok" />
    </div>
  );
}
