/** The Messages page of a topic. It shows stored records from a chosen offset or time, new records as they arrive, or a single record. */

import { useState } from "preact/hooks";
import { includesCompact } from "../../../config/topics/cleanup-policy.ts";
import type { TopicDetail } from "../../api/topics/topic-schemas.ts";
import { Button, Card, Empty, type Query, useIsNarrow, useQuery } from "../kit/kit.ts";
import { ChosenSubjects, SubjectsDialog, useChosenSubjects } from "../schemas/chosen-subjects.tsx";
import { DeleteKeyDialog } from "../topics/delete-key-dialog.tsx";
import { TopicFrame } from "../topics/topic-frame.tsx";
import { Controls, VIEW_DEFAULTS, type View } from "./controls.tsx";
import { ChosenDecoders, useChosenDecoders } from "./decoder-choices.tsx";
import { ExportDialog } from "./export-dialog.tsx";
import { LiveRecords } from "./live-records.tsx";
import { OneRecord } from "./one-record.tsx";
import { KeyDeletion, Refresh } from "./record-list.tsx";
import { toSearchQuery } from "./search-bar.tsx";
import { StoredRecords } from "./stored-records.tsx";
import { ImportDialog } from "./write/import-dialog.tsx";
import { ProduceDialog } from "./write/produce-dialog.tsx";
import "./controls.css";
import "./messages.css";
import "./search.css";

export function MessagesPage({ topic = "" }: { topic?: string }) {
  return <TopicFrame topic={topic}>{(detail) => <Messages detail={detail} />}</TopicFrame>;
}

function toQuery(state: View): Query {
  const { view, partition, offset, time } = state;
  const search = toSearchQuery(state);
  const common = { partitions: partition, cut: true, decode: true, ...search };
  // A search by key ignores the URL's cursor, because only a response without a cursor says which partitions are searched.
  const cursor = search.filterType === "key" ? "" : state.cursor;
  if (view === "live") return common;
  if (view === "offset") return { ...common, cursor, offset };
  return view === "time" ? { ...common, cursor, time } : { ...common, cursor, order: "newest" };
}

function Messages({ detail }: { detail: TopicDetail }) {
  const { name, partitions, allowed, copy } = detail;
  const [deleted, setDeleted] = useState<{ keyBytes?: Uint8Array }>();
  const [dialog, setDialog] = useState<"produce" | "import" | "export" | "subjects">();
  const [view, setView] = useQuery(VIEW_DEFAULTS);
  const [round, setRound] = useState(0);
  const [subjects, chooseSubjects] = useChosenSubjects(name);
  const [decoders, chooseDecoder] = useChosenDecoders(name);
  const isNarrow = useIsNarrow();
  const close = () => setDialog(undefined);
  const change = (changes: Partial<View>, push = false) => setView({ cursor: "", ...changes }, { push });
  const refresh = () => {
    change({});
    setRound((old) => old + 1);
  };
  const query = { ...toQuery(view), ...subjects };
  const key = JSON.stringify(query);
  const isList = view.view !== "record";
  const mayWrite = allowed.write && (copy === null || (copy.forwards && !copy.isStopped));
  const deleteKey = mayWrite && includesCompact(detail.cleanupPolicy) ? (keyBytes: Uint8Array) => setDeleted({ keyBytes }) : undefined;

  const produceButton = (kind?: "primary") =>
    mayWrite && (
      <Button kind={kind} icon="send" onClick={() => setDialog("produce")}>
        Produce a record
      </Button>
    );
  const importButton = mayWrite && (
    <Button icon="upload" onClick={() => setDialog("import")}>
      Import
    </Button>
  );
  const actions = (isList || mayWrite) && (
    <>
      {isNarrow && produceButton()}
      {isList && (
        <Button icon="download" onClick={() => setDialog("export")}>
          Export
        </Button>
      )}
      {importButton}
      {mayWrite && (
        <Button icon="trash" onClick={() => setDeleted({})}>
          Delete a key
        </Button>
      )}
    </>
  );
  const controls = allowed.read && (
    <Controls
      {...{ view, partitions, change, decoders, chooseDecoder, subjects, chooseSubjects, actions }}
      onEditSubjects={() => setDialog("subjects")}
    >
      {!isNarrow && produceButton("primary")}
    </Controls>
  );
  return (
    <KeyDeletion.Provider value={deleteKey}>
      <ChosenSubjects.Provider value={subjects}>
        <ChosenDecoders.Provider value={decoders}>
          <Card flush actions={controls}>
            {!allowed.read && (
              <Empty
                icon="access"
                title="You may not read this topic"
                action={
                  mayWrite && (
                    <>
                      {importButton}
                      {produceButton("primary")}
                    </>
                  )
                }
              >
                An administrator can grant the role consumer.
              </Empty>
            )}
            {allowed.read && !isList && (
              <OneRecord key={`${view.partition}-${view.offset}-${JSON.stringify(subjects)}`} topic={name} place={view} />
            )}
            {allowed.read && view.view === "live" && <LiveRecords key={key} topic={name} query={query} />}
            {allowed.read && isList && view.view !== "live" && (
              <Refresh.Provider value={refresh}>
                <StoredRecords
                  key={key + round}
                  topic={name}
                  query={query}
                  partitions={partitions}
                  onRefresh={refresh}
                  onChange={(changes) => change(changes, true)}
                  firstStep={isNarrow && produceButton("primary")}
                />
              </Refresh.Provider>
            )}
          </Card>
          {dialog === "produce" && (
            <ProduceDialog topic={name} partitions={partitions} mayRead={allowed.read} onProduced={refresh} onClose={close} />
          )}
          {dialog === "import" && <ImportDialog topic={name} partitions={partitions} onImported={refresh} onClose={close} />}
          {dialog === "export" && <ExportDialog topic={name} query={query} onClose={close} />}
          {dialog === "subjects" && <SubjectsDialog topic={name} subjects={subjects} onChoose={chooseSubjects} onClose={close} />}
          {deleted && <DeleteKeyDialog topic={detail} {...deleted} onDone={refresh} onClose={() => setDeleted(undefined)} />}
        </ChosenDecoders.Provider>
      </ChosenSubjects.Provider>
    </KeyDeletion.Provider>
  );
}
