/** Deletes all records of a topic, after a dry run. */
import type { EmptiedTopic } from "../../api/topics/topic-schemas.ts";
import { Await, api, ConfirmDialog, formatCount, Notice, toast, topicUrl, useLoad } from "../kit/kit.ts";

export function EmptyTopicDialog({ name, onDone, onClose }: { name: string; onDone: () => void; onClose: () => void }) {
  const path = `${topicUrl(name)}/empty`;
  const preview = useLoad((signal) => api<EmptiedTopic>(path, { body: { dryRun: true }, signal }), [path]);
  const empty = async () => {
    // `acceptDataLoss` is set only if the dialog has shown that the topic's Iceberg table loses rows.
    const { deleted, kept } = await api<EmptiedTopic>(path, { body: { acceptDataLoss: preview.data?.tableLoss !== undefined } });
    toast(`Deleted ${formatCount(deleted, "record")} of ${name}`);
    if (kept !== "0") toast(`An open transaction keeps ${formatCount(kept, "record")}`, "danger");
    onDone();
  };
  return (
    <ConfirmDialog title={`Empty ${name}`} confirmLabel="Empty topic" typeToConfirm={name} onConfirm={empty} onClose={onClose}>
      <Await loaded={preview}>
        {({ deleted, kept, tableLoss }) => (
          <>
            <p>This deletes {formatCount(deleted, "record")}. The topic keeps its settings, and its offsets continue.</p>
            {kept !== "0" && (
              <Notice tone="warning">An open transaction keeps {formatCount(kept, "more record")} until you empty the topic again.</Notice>
            )}
            {tableLoss && <Notice tone="warning">{tableLoss}</Notice>}
          </>
        )}
      </Await>
      <p>It cannot be undone. To keep a copy, fork the topic first.</p>
    </ConfirmDialog>
  );
}
