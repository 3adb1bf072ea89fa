/** Makes a stopped cluster look as if it had never had settled counts, so that the next start migrates it. It must have no pages. */
import type { Clock } from "../../../src/base/clock.ts";
import { FORMAT_FEATURE, FORMAT_LEVELS } from "../../../src/metadata/cluster-format.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { ImageDraft } from "../../../src/metadata/image-draft.ts";
import { MetadataLog } from "../../../src/metadata/log/metadata-log.ts";
import { ENDED_EPOCHS, endedEpochNote } from "../../../src/metadata/maps/ended-epochs.ts";
import { listUnsweptEpochs, SETTLED_COUNTS } from "../../../src/metadata/maps/settled-counts.ts";
import type { MetadataRecord } from "../../../src/metadata/records.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { ScopedStore } from "../../../src/objectstore/scoped-store.ts";
import { RecordingLogger } from "./recording-telemetry.ts";
import { SeededRandom } from "./seeded-random.ts";
import { tableCrc32c } from "./table-crc32c.ts";

export function listLoweringRecords(image: ClusterImage): MetadataRecord[] {
  const unlisted = listUnsweptEpochs(image).filter((epoch) => ENDED_EPOCHS.get(image, epoch) === undefined);
  return [
    { type: "feature-level", name: FORMAT_FEATURE, level: FORMAT_LEVELS.pages - 1 },
    ...unlisted.map(endedEpochNote),
    ...SETTLED_COUNTS.getTexts(image, "")
      .keys()
      .map((epoch) => SETTLED_COUNTS.record(Number(epoch), undefined)),
  ];
}

/** Writes one slot in the name of the last controller. A late write of a killed broker may take that slot first. */
export async function lowerFormat(bucket: ObjectStore, clusterId: string, clock: Clock): Promise<void> {
  const store = new ScopedStore(bucket, clusterId);
  const deps = { store, clock, random: new SeededRandom(1), logger: new RecordingLogger(), crc32c: tableCrc32c };
  for (let outcome = "lost"; outcome === "lost";) {
    const log = await MetadataLog.open(clusterId, false, deps);
    const [draft, records] = [new ImageDraft(log.image), listLoweringRecords(log.image)];
    for (const record of records) draft.apply(record);
    outcome = await log.propose({ draft, records, nodeId: log.image.controllerNodeId }, new AbortController().signal);
  }
}
