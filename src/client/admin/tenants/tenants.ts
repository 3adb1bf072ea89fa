/** Lists and changes tenants. */
import { assert } from "../../../base/assert.ts";
import { keepTrouble, mistake, Trouble } from "../../../base/trouble.ts";
import type { TenantFields } from "../../../protocol/report-schemas.ts";
import { type AdoptionPlan, CONFLICTS_CODE, describeConflicts, joinPlans } from "../../../protocol/tenants/adoption.ts";
import { TENANT_CALL, type TenantCreation, type TenantRequest } from "../../../protocol/tenants/tenant-call.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { askBroker } from "../../own-calls.ts";
import { readListings } from "../groups/group-listing.ts";
import { completePlan } from "./tenant-adoption.ts";

/**
 * Sends a request that lists, creates, changes or deletes tenants, and returns the tenants of the response. If the broker refuses, it
 * rejects with an error whose code is the broker's reason. A new tenant may take over existing resources with its prefix (`--adopt`), and
 * `onAdopted` is then called with their list.
 */
export async function askTenants(
  client: KafkaClient,
  question: TenantRequest,
  onAdopted?: (plan: AdoptionPlan) => void,
): Promise<readonly TenantFields[]> {
  if (question.verb === "create" && question.adopts) return adopt(client, question, onAdopted);
  if (question.verb === "create") await refuseUsedGroups(client, question.name);
  return send(client, question).then(toTenants);
}

/**
 * Does a dry run of a tenant's creation, and returns the existing resources that it would take over, with any conflicts. It rejects
 * whenever the real creation would, except for those conflicts.
 */
export async function planTenant(client: KafkaClient, { acceptsConflicts: _, ...creation }: TenantCreation): Promise<AdoptionPlan> {
  if (!creation.adopts) await refuseUsedGroups(client, creation.name);
  const answer = await send(client, { ...creation, isDryRun: true });
  assert(answer.kind === "plan", "a dry run returns a plan", answer.kind);
  const ofBroker = answer.plan;
  if (!creation.adopts) return ofBroker;
  const plan = await client.retrying(() => completePlan(client, creation.name, ofBroker)).catch(keepTrouble);
  if (!(plan instanceof Trouble)) return plan;
  const message = `Groups and clients are not checked: ${plan.message}.`;
  return joinPlans([ofBroker, { conflicts: [{ code: "groups-unknown", message, remedy: plan.remedy ?? "Try again." }] }]);
}

async function adopt(client: KafkaClient, creation: TenantCreation, onAdopted?: (plan: AdoptionPlan) => void) {
  const plan = await planTenant(client, creation);
  if (plan.conflicts.length > 0 && !creation.acceptsConflicts) {
    const { message, remedy } = describeConflicts(plan.conflicts);
    throw mistake(CONFLICTS_CODE, message, remedy);
  }
  const tenants = toTenants(await send(client, creation));
  onAdopted?.(plan);
  return tenants;
}

function toTenants(answer: Awaited<ReturnType<typeof send>>): readonly TenantFields[] {
  return answer.kind === "tenants" ? answer.tenants : [];
}

/** Returns the tenant that the client's user is a member of, or undefined if there is none. */
export async function findOwnTenant(client: KafkaClient): Promise<TenantFields | undefined> {
  const answer = await send(client, { verb: "list" });
  return answer.kind === "tenants" ? answer.tenants.find(({ name }) => name === answer.member) : undefined;
}

async function refuseLeftGroups(client: KafkaClient, tenant: string): Promise<void> {
  const found = (await askTenants(client, { verb: "list" })).find(({ name }) => name === tenant);
  // If the tenant still has topics, its groups are not checked, so that the user first gets the broker's error about the topics. Deleting
  // those also removes the groups' offsets.
  if (found === undefined || found.topics > 0) return;
  const group = (await client.retrying(() => readListings(client, undefined))).find(({ groupId }) => groupId.startsWith(`${tenant}.`));
  if (group === undefined) return;
  const message = `The tenant ${tenant} is not empty. It has the group ${JSON.stringify(group.groupId)}.`;
  throw mistake("tenant-not-empty", message, "Stop its members, and delete it.");
}

async function send(client: KafkaClient, question: TenantRequest) {
  if (question.verb === "delete") await refuseLeftGroups(client, question.name);
  const failure = question.verb === "list" ? "the tenants cannot be listed" : `the request for the tenant ${question.name} failed`;
  const answer = await askBroker(await client.any(), TENANT_CALL, question, failure);
  if (answer === undefined) throw mistake("tenants-unsupported", "the server has no tenants", "only Weir has tenants");
  if (answer.kind === "refused") throw mistake(answer.reason, answer.message, answer.remedy || undefined);
  return answer;
}

/**
 * Rejects a new tenant if a consumer group already has its prefix. The controller cannot check that, because groups are not in the metadata
 * log.
 */
async function refuseUsedGroups(client: KafkaClient, tenant: string): Promise<void> {
  if ((await askTenants(client, { verb: "list" })).some(({ name }) => name === tenant)) return;
  const groups = await client.retrying(() => readListings(client, undefined));
  const found = groups.find(({ groupId }) => groupId.startsWith(`${tenant}.`));
  if (found === undefined) return;
  const message = `The prefix ${tenant}. is in use by the group ${JSON.stringify(found.groupId)}.`;
  throw mistake("tenant-prefix-used", message, "Choose another name, or give such topics and groups to the tenant with --adopt.");
}
