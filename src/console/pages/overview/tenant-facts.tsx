/** The card with a tenant's usage and limits. On the Overview page, members of the tenant see it instead of the card about the cluster. */
import type { TenantList } from "../../api/tenants/tenant-schemas.ts";
import { Admins } from "../access/tenants.tsx";
import { Await, Card, Facts, formatByteRate, formatDollars, formatInteger, UserText, useApi } from "../kit/kit.ts";

const atEachBroker = (limit: string | false): string => (limit ? `${limit} at each broker` : "None");

export function TenantFacts({ name }: { name: string }) {
  const loaded = useApi<TenantList>("/tenants", { refreshMs: 10_000 });
  return (
    <Card title={`Tenant ${name}`} description={`Its names begin with "${name}." here. Its Kafka clients leave that out.`}>
      <Await loaded={loaded}>
        {({ items }) =>
          items.map(({ limits, ...tenant }) => (
            <div key={tenant.name} class="overview-facts">
              <Facts
                items={[
                  ["Topics", formatInteger(tenant.topics)],
                  [
                    "Partitions",
                    formatInteger(tenant.partitions) + (limits.partitions === null ? "" : ` of ${formatInteger(limits.partitions)}`),
                  ],
                  ["Cost a month", formatDollars(tenant.dollarsPerMonth)],
                  ["Produce limit", atEachBroker(limits.produceBytesPerSecond !== null && formatByteRate(limits.produceBytesPerSecond))],
                  ["Fetch limit", atEachBroker(limits.fetchBytesPerSecond !== null && formatByteRate(limits.fetchBytesPerSecond))],
                  ["Request time limit", atEachBroker(limits.requestPercentage !== null && `${limits.requestPercentage} %`)],
                  ["Connection limit", atEachBroker(limits.connections !== null && formatInteger(limits.connections))],
                  ["Groups of single sign-on", <UserText key="groups" text={tenant.groups.join(", ") || "None"} />],
                  ["OAuth clients", <UserText key="clients" text={tenant.clients.join(", ") || "None"} />],
                  ["Administrators", <Admins key="admins" tenant={{ ...tenant, limits }} />],
                ]}
              />
            </div>
          ))
        }
      </Await>
    </Card>
  );
}
