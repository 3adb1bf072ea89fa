/**
 * The small part of the Iceberg table feature that every broker loads. The rest (`running-tables.ts`) is loaded when the cluster gets its
 * first table, or when another broker or a reader asks about one. Until then, the feature sets no timer and uses no random number.
 */
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import { readConsoleAccess } from "../../config/security/console-access.ts";
import { readConsoleUrl } from "../../config/security/console-url.ts";
import { readTableMode } from "../../config/tables/topic-table.ts";
import type { ResyncedTable } from "../../link/resync/table-plan.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import { OwnResourceType } from "../../metadata/own-resources.ts";
import type { RecordHold } from "../../partition/record-hold.ts";
import type { CatalogEndpoint } from "../../protocol/tables/table-calls.ts";
import type { RegistryPort } from "../../registry/registry.ts";
import type { BuiltInCatalog } from "../../table/catalog/built-in-catalog.ts";
import { TABLE_STATUS } from "../../table/commit/status-call.ts";
import { TABLE_JOB } from "../../table/jobs/job-call.ts";
import type { TableCommands } from "../../table/table-commands.ts";
import type { ServingParts } from "../parts.ts";
import type { Services } from "../services.ts";
import type { HttpListeners } from "../wire-http.ts";
import type { RunningTables } from "./running-tables.ts";

export interface TableInputs extends ServingParts {
  readonly http: HttpListeners | undefined;
}

export interface TablePorts {
  readonly commands: TableCommands;
  readonly hold: RecordHold;
  /** Returns the built-in Iceberg catalog, and loads the code for tables if necessary. Rejects with a Trouble. */
  loadCatalog(): Promise<BuiltInCatalog>;
  /** Loads a topic's Iceberg table for the resync of a cluster link, or returns undefined if it has none. Rejects with a Trouble. */
  loadOwn(topic: TopicView): Promise<ResyncedTable | undefined>;
}

const TRACES = [OwnResourceType.TABLE_POINTER, OwnResourceType.TABLE_BINDING, OwnResourceType.DROPPED_TABLE];

const hasTable = (topic: TopicView | undefined): boolean => topic !== undefined && readTableMode(topic.configs) !== undefined;

/**
 * Returns whether the cluster has or had Iceberg tables. `topicIds` are the changed topics, whose settings are checked. "*" means all
 * topics.
 */
function findsTables(image: ImageView, topicIds: ReadonlySet<string>): boolean {
  if (TRACES.some((type) => Iterator.from(image.configuredResources(type)).some(() => true))) return true;
  return topicIds.has("*")
    ? Iterator.from(image.topics()).some(hasTable)
    : topicIds.values().some((id) => hasTable(image.getTopicById(id)));
}

/** Sets up the lazy loading of Iceberg tables, and adds it to `services`. `getRegistry` is not called before the services start. */
export function wireTables(inputs: TableInputs, getRegistry: () => RegistryPort, services: Services): TablePorts {
  const { config, metadata, peers } = inputs;
  let running: RunningTables | undefined;
  let phase: "starting" | "serving" | "draining" = "starting";
  const load = (): RunningTables => {
    if (running !== undefined) return running;
    if (phase !== "serving") throw new Trouble({ code: "tables-unavailable", message: `the broker is ${phase}`, retryable: true });
    const { RunningTables }: typeof import("./running-tables.ts") = require("./running-tables.ts");
    running = new RunningTables(inputs, getRegistry());
    running.start();
    return running;
  };
  const loadIfNeeded = (topicIds: ReadonlySet<string>): void => {
    if (running === undefined && phase === "serving" && findsTables(metadata.image, topicIds)) load();
  };
  metadata.onChange(loadIfNeeded);
  peers.handle(TABLE_JOB, async (fromNodeId, call) => load().jobs.serve(fromNodeId, call));
  peers.handle(TABLE_STATUS, async (_, request) => running?.committers.report(request) ?? []);
  services.add("answered", {
    start() {
      if (phase === "starting") phase = "serving";
      loadIfNeeded(new Set(["*"]));
    },
    beginDrain() {
      phase = "draining";
      running?.beginDrain();
    },
    close: () => running?.stopWork(),
  });
  services.add("ended", { close: () => running?.close() });
  const askHold: RecordHold["findLimit"] = async (...question) => load().hold.findLimit(...question);
  return {
    commands: {
      list: async (topics, isVisible, hasDetail) => running?.list(topics, isVisible, hasDetail) ?? [],
      drop: async (topic, isDryRun) => running?.drop(topic, isDryRun),
      resume: async ({ topicId }) => load().committers.resume(topicId),
      describeEndpoint: () => describeEndpoint(inputs),
    },
    hold: {
      covers: (topic) => config.table.holdMs > 0 && hasTable(topic),
      findLimit: async (...question) => (await askHold(...question).catch(ignoreTrouble)) ?? 0,
    },
    loadCatalog: async () => load().catalogs.builtIn,
    async loadOwn(topic) {
      const version = await load().committers.load(topic.topicId);
      const stored = version && (await load().drop(topic, true));
      if (version === undefined || stored === undefined) return undefined;
      const { offsets, totals } = version;
      const name = `${config.table.namespace}.${stored.name}`;
      return { mayLackSchemas: false, ...stored, name, isOn: hasTable(topic), offsets, rows: totals.rows - totals.deletedRows };
    },
  };
}

function describeEndpoint({ config, http }: TableInputs): CatalogEndpoint | null {
  const [listener, port] = [config.httpListener, http?.servers.get("http")?.port];
  if (listener === undefined || port === undefined || readConsoleAccess(config).mode === "off") return null;
  const url = readConsoleUrl(config);
  const host = ["0.0.0.0", "::"].includes(listener.host) ? "" : listener.host;
  return { listener: { host, port, hasTls: listener.tls !== undefined }, consoleUrl: url === undefined ? null : url.origin + url.prefix };
}
