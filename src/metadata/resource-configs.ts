/** The in-memory settings of Kafka config resources other than topics, such as brokers and consumer groups. */
import type { ResourceConfig } from "./entities.ts";
import type { RecordBodies } from "./records.ts";

/**
 * The stored settings of config resources, such as brokers and groups, by resource type and then by resource name. A type without resources
 * is absent. The inner Map of a type stays the same object until a setting of that type changes.
 */
export type ResourceConfigs = ReadonlyMap<number, ReadonlyMap<string, ResourceConfig>>;

export interface ChangedResource {
  readonly configs: ResourceConfigs;
  /**
   * The settings of the changed resource, such as a broker or group, before the change. It is undefined if there were none. `after` has the
   * settings after the change, and is undefined if none is left.
   */
  readonly before: ResourceConfig | undefined;
  readonly after: ResourceConfig | undefined;
}

/**
 * Tracks what has changed between versions of the settings, so that a cache can update only the changed resources. Each resource type, such
 * as consumer groups, keeps its settings in one Map, which is copied on a change. For each copy, this stores the original Map and the names
 * of the resources that differ. The original is referenced weakly, so that it can be garbage-collected.
 */
const copies = new WeakMap<object, { readonly original: WeakSet<object>; readonly changed: Set<string> }>();

/**
 * Returns the names of the config resources, such as groups, whose settings may differ between two versions of the metadata. `before` and
 * `after` are the results of `getConfigsToken` for those versions. Returns undefined if the changes are not known.
 */
export function tryListChangedResources(before: object, after: object): Iterable<string> | undefined {
  const copy = copies.get(after);
  return copy?.original.has(before) ? copy.changed : undefined;
}

/**
 * Sets or removes one setting in `current`, the settings of the metadata image that is being built. `base` has the previous image's
 * settings and must not be modified. So the settings of a resource type are copied at their first change, and later changes in the same log
 * entry modify that copy in place.
 */
export function changeResource(
  current: ResourceConfigs,
  base: ResourceConfigs,
  { resourceType, resourceName, name, value }: RecordBodies["config"],
): ChangedResource {
  const ofType = current.get(resourceType);
  const before = ofType?.get(resourceName);
  const settings = new Map(before?.configs);
  if (value === undefined) settings.delete(name);
  else settings.set(name, value);
  const after = settings.size === 0 ? undefined : { resourceType, resourceName, configs: settings };
  const own = ofType === undefined || ofType === base.get(resourceType) ? new Map(ofType) : (ofType as Map<string, ResourceConfig>);
  if (ofType !== undefined && own !== ofType) copies.set(own, { original: new WeakSet([ofType]), changed: new Set() });
  copies.get(own)?.changed.add(resourceName);
  if (after === undefined) own.delete(resourceName);
  else own.set(resourceName, after);
  const configs = new Map(current);
  if (own.size === 0) configs.delete(resourceType);
  else configs.set(resourceType, own);
  return { configs, before, after };
}
