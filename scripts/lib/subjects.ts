/** The subjects by which the generated reference pages group settings, metrics and log events. */
import { ScriptFailure } from "./process.ts";

/** Each heading with the prefixes of its names, separated by spaces. The longest matching prefix wins. */
export type Subjects = Readonly<Record<string, string>>;

export const SETTING_SUBJECTS: Subjects = {
  "Cluster and failover": "cluster. brokers advertised. peer. takeover. drain. cloud upgrade.",
  "Write-ahead log": "wal",
  "Object store": "object. upload. segment. merge. replaced. deleted. sweep.",
  "Memory and requests": "ring. request. block. catch. max. memory.",
  "Balancing and scaling": "broker. machine. balance. scaling.",
  Zones: "zone.",
  "Topics at the start": "create.",
  "Console and HTTP API": "http. console.",
  "Single sign-on": "console.oidc.",
  "Kafka Connect in the console": "console.connect.",
  "TLS and authorization": "ssl. scram. super. allow. authorizer. audit.",
  "Schema registry": "schema.",
  "Iceberg tables": "table.",
  "Cluster links": "link.",
  "Logging and metrics": "logger. client. exporter. findings.",
  "Prices for cost estimates": "cost. zone.price",
};

/** The prefixes leave out `weir_`. */
export const METRIC_SUBJECTS: Subjects = {
  "Requests and connections": "request produce fetch waiting_fetches accept_ connections application_state_ quota_ telemetry_",
  "Consumer groups and streams groups": "findings group consumer_groups streams_ coordinator_ kafka_consumergroup_lag",
  "Share groups": "share_",
  Transactions: "transaction",
  "Write-ahead log": "wal_ held_",
  "Object store and uploads": "store_ credentials_ upload_ work_ unreferenced_ unsettled_",
  "Merging, log compaction and deletion": "merge_ compaction_ segment_ replaced_ deleted_",
  Metadata: "metadata_ controller_ page undeletable_",
  "Brokers and failover":
    "peer_ suspicions_ takeover offline_ failing_partitions partitions_waiting lease_ confirmations_ unconfirmed_ cloud_ machine_",
  "Balancing and scaling": "balance_ broker_ cluster_ move_ zone_use zone_brokers_ share_partitions_total",
  Zones: "zone_ relay_ parcel",
  Security: "acls_ authoriz certificate_ logins_ oauth_",
  Tenants: "tenant_",
  "Schema registry": "registry_ schema_ decoder_",
  "Iceberg tables": "table_",
  "Cluster links": "link_",
  "Process, memory and network": "process_ build_ event_loop_ job_ network_ block_cache_ catch_up_ frame_",
  "Metrics of kafka_exporter": "kafka_ kafka_consumergroup_lag_sum exporter_",
};

export const EVENT_SUBJECTS: Subjects = {
  "Start, stop and the process": "broker. start. supervisor. cloud. loop. log. clock. console.started",
  Failover:
    "peer. suspicion. takeover. recovery. partitions. broker.fenced broker.lease- broker.unconfirmed broker.woken broker.cannot- broker.yields",
  Balancing:
    "balance. partition.handed- partition.move- partition.pin- partition.reassign- broker.marked broker.unmarked broker.saturated broker.unsaturated broker.unreachable broker.awaits- broker.misses- broker.clients-",
  "Write-ahead log": "wal.",
  "Object store and uploads": "store. credentials. upload. objects. work. cluster.",
  Metadata: "metadata. controller. pages.",
  "Topics and partitions": "topic. partition. records. retention. merge. compaction.",
  "Connections and requests": "server. overload. client-state. catch-up. connection. request. fetch. list-offsets.",
  "Settings, quotas and features": "config. quota. feature.",
  Groups: "group. coordinator.",
  "Share groups": "share. group.share-",
  Transactions: "transaction. producer.",
  Security: "acl. admin. audit. authorizer. certificate. login. console. oauth. tenant. token. user.",
  Zones: "zone. relay. parcels.",
  "Schema registry": "registry. schema. decoder.",
  "Iceberg tables": "table.",
  "Cluster links": "link.",
};

export function findSubject(subjects: Subjects, name: string): string {
  const [longest] = Object.entries(subjects)
    .flatMap(([heading, prefixes]) => prefixes.split(" ").map((prefix) => ({ heading, prefix })))
    .filter(({ prefix }) => name.startsWith(prefix))
    .sort((a, b) => b.prefix.length - a.prefix.length);
  if (longest === undefined) throw new ScriptFailure(`${name} has no subject. Add its prefix to scripts/lib/subjects.ts`);
  return longest.heading;
}

export const linkTo = (heading: string, text = heading): string =>
  `[${text}](#${heading
    .toLowerCase()
    .replace(/[^\w\- ]/g, "")
    .replaceAll(" ", "-")})`;

export function renderTable(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|").replaceAll("\n", " ")).join(" | ")} |`;
  return [line(header), line(header.map(() => "---")), ...rows.map(line)].join("\n");
}

export interface NamedRow {
  readonly name: string;
  readonly cells: readonly string[];
}

/** A line of links, then a heading and a table for each subject. `hashes` gives the level of the headings. */
export function renderBySubject(subjects: Subjects, hashes: string, header: readonly string[], rows: readonly NamedRow[]): string {
  const grouped = Map.groupBy(rows, ({ name }) => findSubject(subjects, name));
  const headings = Object.keys(subjects);
  const sections = headings.map((heading) => {
    const cells = (grouped.get(heading) ?? []).map((row) => row.cells);
    return `${hashes} ${heading}\n\n${renderTable(header, cells)}`;
  });
  return [headings.map((heading) => linkTo(heading)).join(" · "), ...sections].join("\n\n");
}
