/** Decides whether a restored topic gets the Iceberg table of the deleted one, and with which `weir.table` configs. */

import { isTableSetting, readTableMode, readTableName, TABLE_NAME_SETTING, TABLE_SETTING } from "../../config/tables/topic-table.ts";
import { listKnownSettings } from "../../config/topic-settings.ts";
import { HiddenCause, type HiddenTopic, type ImageView } from "../../metadata/cluster-metadata.ts";
import { TABLE_BINDINGS } from "../../metadata/maps/table-bindings.ts";
import { BUILT_IN_IDENTITY } from "../../metadata/maps/table-pointers.ts";
import { findForeignTableName } from "../../metadata/maps/tenant-tables.ts";
import { findKeptTable } from "../../metadata/undelete/kept-tables.ts";
import { findNameHolder } from "./table-topic.ts";
import type { ForkOptions, PlannedFork } from "./topic-fork.ts";

type Planned = Omit<PlannedFork, "fork">;

/**
 * Adds the Iceberg table configs of a deleted topic to the plan for undeleting it. Returns undefined if the undeleted topic does not get
 * the table. Under a new name, the topic gets the table only if the client may delete the original topic. Otherwise a client could move the
 * table to a name of its own, and drop it.
 */
export function inheritTable(image: ImageView, source: HiddenTopic, planned: Planned, options: ForkOptions): Planned | undefined {
  const { name } = planned.request;
  const binding = TABLE_BINDINGS.get(image, source.topicId);
  const hasTable = binding !== undefined || findKeptTable(image, source.topicId) !== undefined;
  const mayTake = name === source.name || (hasTable && options.mayDelete(source.name) && options.mayRead(name));
  if (source.hidden.cause !== HiddenCause.DELETION || planned.settings === "withheld" || !mayTake) return undefined;

  const inherited = new Map(listKnownSettings(source.configs).filter(([setting]) => isTableSetting(setting)));
  // A table in an external catalog keeps its name, because Weir renames no table there.
  const isOutside = binding !== undefined && binding.catalog !== BUILT_IN_IDENTITY;
  if (isOutside && readTableName({ name, configs: inherited }) !== binding.name) inherited.set(TABLE_NAME_SETTING, binding.name);
  const isForeign = (): boolean => findForeignTableName(image, name, readTableName({ name, configs: inherited })) !== undefined;
  if (isForeign() || findNameHolder(image, { name, configs: inherited }) !== undefined) inherited.delete(TABLE_NAME_SETTING);
  const given = new Set(planned.request.configs.map((setting) => setting.name));
  const added = [...inherited].filter(([setting]) => !given.has(setting)).map(([setting, value]) => ({ name: setting, value }));
  if (!hasTable && readTableMode(inherited) === undefined) return undefined;
  // The undeleted topic must not inherit an Iceberg table whose default name is not allowed for its tenant. If the table is turned off, no
  // later check would reject that name, so it is checked here.
  const isOff = readTableMode(inherited) === undefined || given.has(TABLE_SETTING);
  if (isOff && isForeign() && !planned.request.configs.some((each) => each.name === TABLE_NAME_SETTING && each.value?.trim()))
    return undefined;
  return { ...planned, request: { ...planned.request, configs: [...added, ...planned.request.configs] }, leftTable: undefined };
}
