/** Connects to both clusters of a link, for the subcommands that read the source themselves. */

import { usage } from "../../../base/trouble.ts";
import { askLinks } from "../../../client/links/ask-links.ts";
import { ClientView } from "../../../client/links/cluster-view.ts";
import { chooseComparedAcls } from "../../../client/links/compare-acls.ts";
import { isLinked, type LinkClusters, refusal } from "../../../client/links/link-clusters.ts";
import { toLinkPrefix } from "../../../metadata/links/link-scope.ts";
import { loadAddon } from "../../../native/load-addon.ts";
import type { LinkStatus } from "../../../protocol/links/link-reports.ts";
import { LOG_EVERY_MS, makeProgress } from "../../progress.ts";
import { readPropertiesFile } from "../../properties-file.ts";
import { type BrokerSession, makeClient, readSettingsOf } from "../broker-session.ts";

export interface SourceRequest {
  readonly name: string;
  /** The path of a properties file for the client of the source cluster (`--from-config`). */
  readonly fromConfig: string | undefined;
}

const OPTION = "--from-config";

/**
 * Returns the options for the client of the source cluster. If the link copies into a tenant, they make that client add the tenant's prefix
 * to names. The source's `orders` is then called `shop.orders`, like its copy.
 */
function toSourceNames(status: LinkStatus) {
  const namePrefix = toLinkPrefix(status);
  return namePrefix === "" ? {} : { namePrefix, usesShortNames: true };
}

export async function withClusters<Value>(
  { client }: BrokerSession,
  request: SourceRequest,
  body: (clusters: LinkClusters) => Promise<Value>,
): Promise<Value> {
  const { name, fromConfig } = request;
  const readStatus = async (): Promise<LinkStatus> => {
    const [status] = (await client.retrying(() => askLinks(client, { verb: "status", name }))).links;
    if (status === undefined) throw refusal("link-unknown", `there is no link ${name}`, "`weir link status` shows the links");
    return status;
  };
  const status = await readStatus();
  const { from } = status;
  const hasAddress = fromConfig !== undefined && /^\s*bootstrap\.servers\b/m.test(readPropertiesFile(OPTION, fromConfig).text);
  if (!hasAddress && from === null)
    throw usage(`only the brokers know the source of link ${name}`, `use ${OPTION} FILE, with its bootstrap.servers and credentials`);
  const flags = { ...(!hasAddress && { bootstrapServer: from! }), commandConfig: fromConfig, commandProperty: [] };
  const source = makeClient({ ...readSettingsOf(flags, OPTION), ...toSourceNames(status) });
  const compared = chooseComparedAcls(status);
  const addon = loadAddon();
  try {
    return await body({
      views: { source: new ClientView("the source", source, compared.source), copy: new ClientView("this cluster", client, compared.copy) },
      codecs: { blocks: addon, crc32c: (bytes, start, end) => addon.crc32c(bytes, start, end) },
      clock: client.options.clock,
      readStatus,
      async listLinkedTopics() {
        const { links } = await client.retrying(() => askLinks(client, { verb: "status", name: null }));
        return links.flatMap(({ topics }) => topics.filter(isLinked).map(({ topic }) => topic));
      },
      followGroup: async (group) => void (await client.retrying(() => askLinks(client, { verb: "return", name, group }))),
    });
  } finally {
    source.close();
  }
}

export function showProgress<Progress>({ clock }: LinkClusters, render: (progress: Progress) => string): (progress: Progress) => void {
  const show = makeProgress(clock, LOG_EVERY_MS);
  return (progress) => show(() => render(progress));
}
