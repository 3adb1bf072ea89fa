/**
 * Limits the size of the schema registry, which the leader of `_schemas` holds in memory. Without a limit, a producer that registers a new
 * schema for each record would exhaust the memory of that broker, and then of each broker that takes over.
 */
import { RegistryError } from "../registry-error.ts";
import type { Asked } from "./asked.ts";

const RAISE = "raise schema.registry.max.bytes on all brokers";

/** Call it before adding a version. Throws a RegistryError if the registry is full. */
export function expectNotFull(asked: Asked, subject: string): void {
  const { state, config, names } = asked;
  const maxBytes = config.getNumber("schema.registry.max.bytes");
  if (state.sizeBytes >= maxBytes) {
    const [count, who] = names.member === undefined ? [`${state.versionCount} `, ""] : ["", "ask an operator to "];
    const message = `The registry is full. Its ${count}versions have reached ${maxBytes} bytes.`;
    throw new RegistryError("OPERATION_NOT_PERMITTED", `${message} Delete unused schemas permanently, or ${who}${RAISE}.`);
  }
  expectTenantNotFull(asked, subject);
}

/**
 * Throws a RegistryError if the subject's tenant has used up its share of the registry. A tenant may grow only while the registry's free
 * space is larger than the tenant's own size. So it takes at most half of the space that the others leave. In an empty registry of 512 MiB,
 * the first tenant can take 256 MiB, and the second 128 MiB.
 */
export function expectTenantNotFull({ state, config, names }: Asked, subject: string): void {
  const tenant = names.findTenant(subject);
  if (tenant === undefined) return;
  const ownBytes = state.getTenantBytes(tenant);
  if (ownBytes < config.getNumber("schema.registry.max.bytes") - state.sizeBytes - state.settingBytes) return;
  const message = `The tenant ${tenant} has used up its share of the registry, with ${ownBytes} bytes of schemas and settings.`;
  const remedy = `Delete unused ones permanently with \`weir schema delete --permanent\`, or ask an operator to ${RAISE}.`;
  throw new RegistryError("OPERATION_NOT_PERMITTED", `${message} ${remedy}`);
}
