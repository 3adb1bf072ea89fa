/** The console's card that shows partition moves and their reasons. It also shows which rules keep the balancer from making other moves. */
import type { BrokerList, PartitionMove } from "../../api/cluster/cluster-schemas.ts";
import { Badge, Card, type Column, Empty, formatAgo, formatDuration, formatInteger, Table, toSentence, UserText } from "../kit/kit.ts";

const MODES = {
  load: "The balancer moves partitions by load.",
  off: "The balancer is off.",
  single: "There is no balancer.",
  unknown: "The balancer does not respond, so planned moves are not shown.",
} as const;

const STATES = {
  running: ["Running", "info"],
  waiting: ["Waiting", "warning"],
  planned: ["Planned", "neutral"],
  done: ["Done", "ok"],
} as const;

function namePartitions({ partitions, count }: PartitionMove): string {
  const more = count > partitions.length ? ` and ${formatInteger(count - partitions.length)} more` : "";
  return `${partitions.map(({ topic, partition }) => `${topic}:${partition}`).join(", ")}${more}`;
}

export function MovesCard({ list: { moves, balance, atMs } }: { list: BrokerList }) {
  const columns: readonly Column<PartitionMove>[] = [
    { title: "State", cell: ({ state }) => <Badge tone={STATES[state][1]}>{STATES[state][0]}</Badge> },
    { title: "Brokers", cell: ({ from, to }) => <span class="nowrap">{`${from} → ${to ?? "others"}`}</span> },
    {
      title: "Reason and partitions",
      cell: (move) => (
        <>
          <div>{toSentence(move.why)}</div>
          <div class="muted small">
            <UserText text={namePartitions(move)} />
          </div>
        </>
      ),
    },
    { title: "Pause", numeric: true, wide: true, cell: ({ pauseMs }) => formatDuration(pauseMs) },
    { title: "Ended", numeric: true, wide: true, cell: (move) => formatAgo(move.atMs, atMs) },
  ];
  const planner = balance.planner === null || balance.mode === "off" ? "" : ` Broker ${balance.planner} runs it.`;
  return (
    <>
      <Card title="Moves" description={`${MODES[balance.mode]}${planner}`} flush>
        <Table
          label="Moves"
          columns={columns}
          rows={moves}
          rowKey={(move) => String(moves.indexOf(move))}
          empty={
            <Empty icon="brokers" title="No moves">
              No partition is moving, and the running brokers have moved none.
            </Empty>
          }
        />
      </Card>
      {balance.holds.length > 0 && (
        <Card title="What prevents moves">
          <ul class="brokers-holds">
            {balance.holds.map(({ rule, message }) => (
              <li key={message} class="row">
                <Badge>{rule}</Badge> <UserText text={toSentence(message)} />
              </li>
            ))}
          </ul>
        </Card>
      )}
    </>
  );
}
