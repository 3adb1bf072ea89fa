/** Lists and changes tenants. */
import { mistake } from "../../base/trouble.ts";
import { TENANT_CALL, type TenantQuestion, type TenantReport } from "../../protocol/tenants/tenant-call.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";

/** Rejects with a Trouble, whose code is the reason of a refusal. */
export async function askTenants(client: KafkaClient, question: TenantQuestion): Promise<readonly TenantReport[]> {
  const failure = question.verb === "list" ? "the tenants cannot be listed" : `the tenant ${question.name} cannot be changed`;
  const answer = await askBroker(await client.any(), TENANT_CALL, question, failure);
  if (answer === undefined) throw mistake("tenants-unsupported", "the server has no tenants", "use Weir 0.2.0 or later");
  if (answer.kind === "refused") throw mistake(answer.reason, answer.message, answer.remedy || undefined);
  return answer.tenants;
}
