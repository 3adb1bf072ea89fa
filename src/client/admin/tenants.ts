/** Lists and changes tenants. */
import { mistake } from "../../base/trouble.ts";
import { TENANT_CALL, type TenantReport, type TenantRequest } from "../../protocol/tenants/tenant-call.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { readListings } from "./groups/group-listing.ts";

/** Rejects with a Trouble, whose code is the reason of a refusal. */
export async function askTenants(client: KafkaClient, question: TenantRequest): Promise<readonly TenantReport[]> {
  if (question.verb === "create" && !question.adopts) await refuseUsedGroups(client, question.name);
  const failure = question.verb === "list" ? "the tenants cannot be listed" : `the request for the tenant ${question.name} failed`;
  const answer = await askBroker(await client.any(), TENANT_CALL, question, failure);
  if (answer === undefined) throw mistake("tenants-unsupported", "the server has no tenants", "use Weir 0.2.0 or later");
  if (answer.kind === "refused") throw mistake(answer.reason, answer.message, answer.remedy || undefined);
  return answer.tenants;
}

/** The metadata log does not know groups, so the controller cannot look for them. */
async function refuseUsedGroups(client: KafkaClient, tenant: string): Promise<void> {
  if ((await askTenants(client, { verb: "list" })).some(({ name }) => name === tenant)) return;
  const groups = await client.retrying(() => readListings(client, undefined));
  const found = groups.find(({ groupId }) => groupId.startsWith(`${tenant}.`));
  if (found === undefined) return;
  const message = `The prefix ${tenant}. is in use by the group ${JSON.stringify(found.groupId)}.`;
  throw mistake("tenant-prefix-used", message, "Choose another name, or give such topics and groups to the tenant with --adopt.");
}
