/** Summarizes the oldest and newest records of some partitions for `write-facts.ts`. The result has only counts and forms. */
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { countFits, keepTelling, type SampledKey } from "../../protocol/writes/key-fits.ts";
import { type RecordForm, SAMPLE_SIZE, type TopicSample } from "../../protocol/writes/write-facts.ts";
import { listForms } from "../../schema/record-forms.ts";
import { sampleRecords } from "../applications/sample-records.ts";
import { hasClosed, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

export type SampleServices = Pick<ApiServices, "clock" | "decompress" | "partitions" | "registry">;

/** After this time the response has what was read so far. The newest records are read first, because they need no object store. */
const SAMPLE_WITHIN_MS = 3000;
const PARTITIONS_AT_ONCE = 4;
/** The most schema ids of keys that are looked up. More of them are rather the first bytes of numbers. */
const MAX_KEY_IDS = 4;

/** Resolves to null if the partitions may have records, but none could be read. */
export async function readSample(
  services: SampleServices,
  topic: TopicView,
  wanted: number[],
  context: RequestContext,
): Promise<TopicSample | null> {
  const { clock, partitions, decompress } = services;
  const keys: SampledKey[] = [];
  const forms = { key: new Set<RecordForm>(), value: new Set<RecordForm>() };
  const filled: number[] = [];
  let [isOver, hasFailed] = [false, false];
  const read = async (partition: number, end: "oldest" | "newest"): Promise<void> => {
    if (isOver || hasClosed(context.connection) || (end === "newest" && filled.length === SAMPLE_SIZE.partitions)) return;
    const log = partitions.findForClient(topic, partition) ?? (await partitions.openForClient(topic.topicId, partition));
    if (typeof log === "string") return fail();
    if (log.logStartOffset >= log.highWatermark) return;
    if (end === "newest" && filled.length < SAMPLE_SIZE.partitions) filled.push(partition);
    const records = await sampleRecords(log, end, SAMPLE_SIZE, decompress);
    if (records === undefined) return fail();
    // The keys are copied, so that their batches can be freed.
    for (const { key } of keepTelling(records.flatMap(({ key }) => (key === null ? [] : [{ key, partition }]))))
      keys.push({ key: Uint8Array.from(key), partition });
    const found = listForms(records);
    for (const part of ["key", "value"] as const) for (const form of found[part]) forms[part].add(form);
  };
  const fail = (error?: unknown): void => {
    if (error !== undefined) ignoreTrouble(error);
    hasFailed = true;
  };
  const readAll = async (): Promise<void> => {
    await forEachAtOnce(wanted, PARTITIONS_AT_ONCE, (partition) => read(partition, "newest").catch(fail));
    await forEachAtOnce(filled, PARTITIONS_AT_ONCE, (partition) => read(partition, "oldest").catch(fail));
  };
  await withDeadline(clock, SAMPLE_WITHIN_MS, readAll(), fail);
  isOver = true;
  if (hasFailed && forms.key.size + forms.value.size === 0) return null;
  const fits = countFits(keys, topic.partitionCount);
  return { fits, forms: { key: await hideUnknownIds(services, topic, [...forms.key], context), value: [...forms.value] } };
}

/** Keeps only the schema ids that the client may read in the registry. Any other id may be the first bytes of a key without a schema. */
async function hideUnknownIds(
  { clock, registry }: SampleServices,
  topic: TopicView,
  forms: readonly RecordForm[],
  context: RequestContext,
) {
  const { principal, host, groups } = context.connection;
  const isFew = forms.filter((form) => typeof form === "number").length <= MAX_KEY_IDS;
  const check = async (form: RecordForm): Promise<RecordForm> => {
    if (typeof form !== "number") return form;
    if (!isFew) return "schema";
    const request = { method: "GET", target: `/schemas/ids/${form}?subject=${topic.name}-key`, body: new Uint8Array() };
    const asking = registry.ask({ ...request, hasStoredNames: true }, { principal, host, groups });
    return (await withDeadline(clock, SAMPLE_WITHIN_MS, asking))?.status === 200 ? form : "schema";
  };
  return [...new Set(await Promise.all(forms.map(check)))];
}
