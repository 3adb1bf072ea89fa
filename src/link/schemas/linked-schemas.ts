/** What the registry needs while `_schemas` is a copy. `controller/links/adopt-schemas.ts` adopts the topic at its switch. */
import { Trouble } from "../../base/trouble.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { isRegistryTopic, REGISTRY_SETTING, SCHEMAS_TOPIC } from "../../metadata/registry-notes.ts";

/** Makes `_schemas` a topic that the registry only reads, and that can be forked and deleted. Rejects with a Trouble. */
export async function releaseSchemas(metadata: Pick<ClusterMetadata, "image" | "alterConfigs">, deadlineMs: number): Promise<void> {
  const topic = metadata.image.getTopic(SCHEMAS_TOPIC);
  if (topic === undefined || !isRegistryTopic(topic)) return;
  const sets = [{ name: REGISTRY_SETTING, expected: topic.configs.get(REGISTRY_SETTING), value: "false" }];
  const [outcome] = await metadata.alterConfigs([{ resource: { kind: "topic", topicId: topic.topicId }, sets }], deadlineMs);
  if (outcome === "done") return;
  const message = `the settings of ${SCHEMAS_TOPIC} have changed meanwhile`;
  throw new Trouble({ code: "link-conflict", message, remedy: "repeat the command", retryable: true });
}

/**
 * Lets all callers that wait at the same time share one run of `work`. A caller never joins a run that began before its call, because that
 * run may have missed what the caller is looking for.
 */
export function shareNextRun<Result>(work: (topicId: string) => Promise<Result>): (topicId: string) => Promise<Result> {
  let running: Promise<unknown> = Promise.resolve();
  let next: Promise<Result> | undefined;
  return (topicId) => {
    if (next !== undefined) return next;
    next = running.then(() => {
      next = undefined;
      return work(topicId);
    });
    running = next.catch(() => {});
    return next;
  };
}
