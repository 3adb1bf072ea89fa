/**
 * Two tenants whose topics, groups and queues have equal short names.
 *
 *   foreign-name  a member is shown a topic or a group that is not its tenant's
 *   closed-login  a member logs in after the closing of its tenant was confirmed
 *   passed-limit  a topic is created beyond the partition limit
 */
import { Trouble } from "../../../src/base/trouble.ts";
import { readListings } from "../../../src/client/admin/groups/group-listing.ts";
import { createTopic } from "../../../src/client/admin/topic-changes.ts";
import { TENANTS } from "../../../src/metadata/maps/tenants.ts";
import type { TenantSettings } from "../../../src/protocol/tenants/tenant-call.ts";
import { createTenant, openMember, setTenant } from "../tenants/member-clients.ts";
import type { Stage } from "./stage.ts";
import type { TopicModel } from "./topic-model.ts";

export function createTenants(stage: Stage): void {
  for (const region of [stage.regions.east, stage.regions.west])
    for (const name of ["shop", "bank"])
      stage.insist(region, `${name} exists`, (client) => (TENANTS.get(region.image, name) ? [] : createTenant(client, name)));
}

/** False: it was done. Other troubles than `code` are thrown, so that the step is repeated. */
async function isRefused(work: Promise<unknown>, code: string): Promise<boolean> {
  try {
    await work;
    return false;
  } catch (error) {
    if (error instanceof Trouble && error.code === code) return true;
    throw error;
  }
}

function change(stage: Stage, { home, tenant }: TopicModel, settings: TenantSettings): void {
  stage.insist(home, `${tenant} has ${JSON.stringify(settings)}`, (client) => setTenant(client, tenant!, settings));
}

/** With stored names, because the renaming would hide a foreign one. */
export function checkBoundary(stage: Stage, { home, tenant, name }: TopicModel): void {
  const shown = stage.insist(home, `${tenant} has listed its names`, async (client) => {
    const member = openMember(client, tenant!);
    try {
      const topics = (await member.metadata(null)).topics.map((topic) => topic.name ?? "");
      return [...topics, ...(await readListings(member, undefined)).map(({ groupId }) => groupId)];
    } finally {
      member.close();
    }
  });
  const foreign = shown.find((each) => !each.startsWith(`${tenant}.`));
  if (foreign !== undefined) stage.history.find("foreign-name", `the member of ${name} is shown ${foreign} in ${home.name}`);
}

export function closeAndReopen(stage: Stage, topic: TopicModel): void {
  const { home, tenant } = topic;
  change(stage, topic, { isClosed: true });
  const isClosed = stage.insist(home, "a login is decided", (client) =>
    isRefused(openMember(client, tenant!).listBrokers(), "sasl-authentication-failed"),
  );
  if (!isClosed) stage.history.find("closed-login", `${tenant} in ${home.name}`);
  home.run(stage.random.nextInt(5_000));
  change(stage, topic, { isClosed: false });
}

/** The limit stays, with room for a fork. */
export function reachLimit(stage: Stage, topic: TopicModel): void {
  const { home, tenant, partitions } = topic;
  change(stage, topic, { limits: { partitions: 2 * partitions.length } });
  const wanted = { name: "large", partitions: partitions.length + 1, settings: [] };
  const isLimited = stage.insist(
    home,
    "a creation is decided",
    (client) => isRefused(createTopic(client, wanted), "policy-violation"),
    tenant,
  );
  if (!isLimited) stage.history.find("passed-limit", `${tenant} in ${home.name}`);
}
