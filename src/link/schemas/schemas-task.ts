/**
 * Copies the schemas for a link that copies into a tenant. The link copies the source's `_schemas` topic like any other, as
 * `TENANT._schemas`, but this cluster's registry does not read that topic. So while the topic is being copied, this task imports the
 * source's schemas into the tenant's registry context, and keeps that context in the mode IMPORT.
 *
 * After the topic is promoted or failed over, a final step ends the mode IMPORT. So if the context is still in that mode then, the final
 * step has yet to run.
 */
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { RegistryClient } from "../../client/registry/registry-client.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { Link } from "../../metadata/links/link-maps.ts";
import { IDS_SKIPPED_AT_FAILOVER, REGISTRY_NOTES, toTenantSchemasTopic } from "../../metadata/registry-notes.ts";
import { isCopy, LINKED_TOPICS, type LinkedTopic } from "../../metadata/topics/copied-topics.ts";
import type { RegistryPort } from "../../registry/registry.ts";
import { EDIT_DEADLINE_MS, type LinkTask, type SwitchedGroups, type TaskReport } from "../link-ports.ts";
import type { SourceSchemas, SourceSchemasOptions } from "./source-schemas.ts";

export interface SchemasTaskOptions extends SourceSchemasOptions {
  readonly metadata: Pick<ClusterMetadata, "image" | "alterConfigs">;
  readonly registry: RegistryPort;
}

export const SCHEMAS_CONFLICT = "link-schemas-conflict";
const MAX_WARNINGS = 10;

const toScope = ({ tenant }: Link): string => `:.${tenant}:`;

export class SchemasTask implements LinkTask {
  readonly #options: SchemasTaskOptions;
  /**
   * The source's registry state for each link. The key is the abort signal of the link's polls, which aborts when the link is deleted or
   * this broker stops being the controller.
   */
  readonly #sources = new WeakMap<AbortSignal, SourceSchemas>();

  constructor(options: SchemasTaskOptions) {
    this.#options = options;
  }

  async poll(link: Link, source: KafkaClient, signal: AbortSignal): Promise<TaskReport> {
    const entry = this.#findEntry(link);
    if (isCopy(entry)) {
      if (!this.#sources.has(signal)) this.#sources.set(signal, this.#openSource());
      return this.#copy(link, source, this.#sources.get(signal)!, () => signal.aborted || !isCopy(this.#findEntry(link)));
    }
    this.#sources.delete(signal);
    return this.#finish(link, source, false);
  }

  /**
   * Wraps the link's consumer group operations, so that a promotion, a failover or a deletion also finishes the schema import. Leaving that
   * to this task's next poll is not safe, because the link may be deleted first.
   */
  extend(groups: SwitchedGroups): SwitchedGroups {
    const has = ({ tenant }: Link, topics: readonly string[]) => tenant !== undefined && topics.includes(toTenantSchemasTopic(tenant));
    return {
      findReaders: (...all) => groups.findReaders(...all),
      afterReturn: (...all) => groups.afterReturn(...all),
      afterSwitch: async (link, source, promoted) => {
        await Promise.all([groups.afterSwitch(link, source, promoted), this.#finish(link, source, has(link, promoted))]);
      },
      beforeDeletion: async (link, deleted) => {
        await groups.beforeDeletion(link, deleted);
        if (has(link, deleted)) await this.#openTarget().reset("mode", toScope(link));
      },
    };
  }

  #findEntry({ name, tenant }: Link): LinkedTopic | undefined {
    const { config, metadata } = this.#options;
    if (tenant === undefined || !config.getBoolean("schema.registry.enable")) return undefined;
    const entry = LINKED_TOPICS.get(metadata.image, metadata.image.getTopic(toTenantSchemasTopic(tenant))?.topicId ?? "");
    return entry?.link === name ? entry : undefined;
  }

  /**
   * Finishes the schema import after `TENANT._schemas` was promoted or failed over, and takes the tenant's registry context out of the mode
   * IMPORT. Normally it does nothing if the context is not in that mode. With `isJustPromoted` it runs anyway, because the periodic task
   * may not have begun the import yet.
   */
  async #finish(link: Link, source: KafkaClient | undefined, isJustPromoted: boolean): Promise<TaskReport> {
    const state = this.#findEntry(link)?.state;
    if (state !== "promoted" && state !== "failed-over") return {};
    const target = this.#openTarget();
    if (!isJustPromoted && (await target.readMode(toScope(link))) !== "IMPORT") return {};
    if (state === "promoted") return source === undefined ? {} : this.#copy(link, source, this.#openSource(), () => false);
    const { metadata } = this.#options;
    const note = REGISTRY_NOTES.change(metadata.image, SCHEMAS_TOPIC, [["ids-to-skip", IDS_SKIPPED_AT_FAILOVER]]);
    if ((await metadata.alterConfigs([note], EDIT_DEADLINE_MS))[0] === "done") await target.reset("mode", toScope(link));
    return {};
  }

  async #copy(link: Link, source: KafkaClient, schemas: SourceSchemas, isStopped: () => boolean): Promise<TaskReport> {
    const { tenant = "" } = link;
    const destination = { target: this.#openTarget(), tenant, staysInImport: isCopy(this.#findEntry(link)) };
    const { conflicts, warnings } = await schemas.copy(source, destination, isStopped);
    const topic = toTenantSchemasTopic(tenant);
    return {
      warnings: warnings.slice(0, MAX_WARNINGS).map((message) => ({ code: "link-schemas-differ", message, topic })),
      problems: conflicts.slice(0, 1).map(({ subject, version, reason }) => ({
        code: SCHEMAS_CONFLICT,
        message: `version ${version} of ${subject} is not copied: ${reason}. Versions with a conflict: ${conflicts.length}`,
        remedy: `\`weir schema import --tenant ${tenant} --dry-run\` lists them. Delete one side of each conflict permanently`,
        topic,
      })),
    };
  }

  /**
   * Returns a client for this cluster's schema registry. It is loaded with `require`, so that a broker which never needs it does not load
   * it.
   */
  #openTarget(): RegistryClient {
    const {
      RegistryClient,
    }: typeof import("../../client/registry/registry-client.ts") = require("../../client/registry/registry-client.ts");
    return new RegistryClient((request) => this.#options.registry.ask(request, "broker"));
  }

  #openSource(): SourceSchemas {
    const { SourceSchemas }: typeof import("./source-schemas.ts") = require("./source-schemas.ts");
    return new SourceSchemas(this.#options);
  }
}
