/** The page of one connector: its errors, tasks and settings. */
import "./connect.css";
import type { ConnectorDetail, ConnectorTask } from "../../api/connect/connect-schemas.ts";
import { formatLagTime } from "../groups/group-parts.tsx";
import {
  Await,
  api,
  Button,
  Card,
  type Column,
  connectorUrl,
  Empty,
  ErrorNotice,
  formatInteger,
  groupUrl,
  NameLink,
  Notice,
  PageHeader,
  Stat,
  Stats,
  Table,
  toast,
  UNKNOWN,
  UserText,
  useAction,
  useApi,
} from "../kit/kit.ts";
import { ConnectorBadges, REFRESH_MS, StateBadge, TYPE_NAMES } from "./connector-parts.tsx";

const CRUMBS = [{ href: "/connectors", label: "Connectors" }];

/** Sends a POST to /connectors/NAME/ACTION. `what` names the action in the confirmation message, such as "Restart". */
type Request = (action: string, what: string) => void;

function Actions({ connector: { state, failedTasks }, request }: { connector: ConnectorDetail; request: Request }) {
  return (
    <>
      {state === "PAUSED" || state === "STOPPED" ? (
        <Button icon="play" onClick={() => request("resume", "Resume")}>
          Resume
        </Button>
      ) : (
        <Button icon="pause" onClick={() => request("pause", "Pause")}>
          Pause
        </Button>
      )}
      {state !== "STOPPED" && (
        <Button icon="refresh" onClick={() => request("restart", "Restart")}>
          Restart
        </Button>
      )}
      {failedTasks > 0 && (
        <Button kind="primary" onClick={() => request("restart?onlyFailed=true", "Restart")}>
          Restart failed tasks
        </Button>
      )}
    </>
  );
}

function nameFailed(ids: readonly number[]): string {
  if (ids.length === 0) return "The connector has failed";
  return ids.length === 1 ? `Task ${ids[0]} has failed` : `Tasks ${ids.join(", ")} have failed`;
}

/** Shows the stack traces of a failed connector and of its failed tasks. Tasks with the same stack trace share one notice. */
function Errors({ connector }: { connector: ConnectorDetail }) {
  const errors = new Map<string, number[]>();
  for (const { id, trace } of connector.tasks) if (trace !== null) errors.set(trace, [...(errors.get(trace) ?? []), id]);
  const all = connector.trace === null ? [...errors] : [[connector.trace, []] as const, ...errors];
  return (
    <>
      {all.map(([trace, ids]) => (
        <Notice key={ids.join()} tone="danger" title={nameFailed(ids)}>
          <p>
            <UserText text={(trace.split("\nCaused by: ").at(-1) ?? "").replace(/^(?:\w+\.)+|\n.*/gs, "")} />
          </p>
          <details class="connect-error">
            <summary>Stack trace</summary>
            <pre>
              <UserText text={trace} multiline />
            </pre>
          </details>
          <p class="small">Words that could be secret are replaced by "…". The worker's log has the whole error.</p>
        </Notice>
      ))}
    </>
  );
}

function Summary({ connector: { type, group, lag, lagMs, runningTasks, taskCount, worker } }: { connector: ConnectorDetail }) {
  const groupLink = group !== null && <NameLink href={groupUrl(group)} text={group} />;
  return (
    <Stats>
      <Stat label="Type" value={TYPE_NAMES[type]} hint={worker && <UserText text={`On ${worker}`} />} />
      <Stat label="Running tasks" value={`${runningTasks} of ${taskCount}`} />
      {type === "sink" && <Stat label="Lag" value={formatInteger(lag)} hint={groupLink || "No consumer group that you may describe"} />}
      {type === "sink" && <Stat label="Lag in time" value={formatLagTime(lagMs)} />}
    </Stats>
  );
}

function Tasks({ connector: { tasks, allowed }, request }: { connector: ConnectorDetail; request: Request }) {
  const restart = ({ id }: ConnectorTask) => (
    <Button small kind="quiet" icon="refresh" label={`Restart task ${id}`} onClick={() => request(`tasks/${id}/restart`, "Restart")} />
  );
  const columns: readonly Column<ConnectorTask>[] = [
    { title: "Task", cell: ({ id }) => id },
    { title: "State", cell: ({ state }) => <StateBadge state={state} /> },
    { title: "Worker", cell: ({ worker }) => <UserText text={worker ?? UNKNOWN} mono /> },
    ...(allowed.change ? [{ title: "", cell: restart }] : []),
  ];
  return (
    <Card flush title="Tasks">
      <Table label="Tasks" columns={columns} rows={tasks} rowKey={({ id }) => id} empty={<Empty title="No tasks" />} />
    </Card>
  );
}

const SETTING_COLUMNS: readonly Column<{ name: string; value: string | null }>[] = [
  { title: "Setting", cell: ({ name }) => <UserText text={name} mono /> },
  { title: "Value", cell: ({ value }) => (value === null ? <span class="muted">Hidden</span> : <UserText text={value} mono />) },
];

function Settings({ settings }: { settings: NonNullable<ConnectorDetail["settings"]> }) {
  const rows = settings.map((setting, index) => ({ ...setting, index }));
  return (
    <Card flush title="Settings" description="Only values that are known to be harmless are shown.">
      <Table<(typeof rows)[number]> label="Settings" columns={SETTING_COLUMNS} rows={rows} rowKey={({ index }) => index} />
    </Card>
  );
}

export function ConnectorPage(props: { connector: string }) {
  const name = props.connector.replace(/^~/, "");
  const loaded = useApi<ConnectorDetail>(connectorUrl(name), { refreshMs: REFRESH_MS });
  const change = useAction();
  const request: Request = (action, what) =>
    change.run(async () => {
      await api(`${connectorUrl(name)}/${action}`, { method: "POST" });
      toast(`${what} requested. The state follows in a moment.`);
      loaded.reload();
    });
  const { data } = loaded;
  return (
    <>
      <PageHeader
        title={name}
        crumbs={CRUMBS}
        badges={data && <ConnectorBadges connector={data} />}
        actions={data?.allowed.change && <Actions connector={data} request={request} />}
      />
      <ErrorNotice error={change.error} />
      <Await loaded={loaded}>
        {(connector) => (
          <>
            <Errors connector={connector} />
            <Summary connector={connector} />
            <Tasks connector={connector} request={request} />
            {connector.settings && <Settings settings={connector.settings} />}
          </>
        )}
      </Await>
    </>
  );
}
