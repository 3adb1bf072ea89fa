/** The records of a topic: stored ones from any place, new ones as they arrive, or a single one. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { TopicDetail } from "../../api/topics/topic-schemas.ts";
import { Button, Card, Empty, formatLocalTime, formatZone, type Query, Segmented, Select, TextField, useQuery } from "../kit/kit.ts";
import { ChosenSubjects, SubjectsBar, useChosenSubjects } from "../schemas/chosen-subjects.tsx";
import { DeleteKeyDialog } from "../topics/delete-key-dialog.tsx";
import { TopicFrame } from "../topics/topic-frame.tsx";
import { ImportButton } from "./import-dialog.tsx";
import { LiveRecords } from "./live-records.tsx";
import { OneRecord } from "./one-record.tsx";
import { ProduceDialog } from "./produce-dialog.tsx";
import { KeyDeletion } from "./record-list.tsx";
import { SEARCH_DEFAULTS, SearchBar, toSearchQuery } from "./search-bar.tsx";
import { StoredRecords } from "./stored-records.tsx";
import "./messages.css";
import "./search.css";

const DEFAULTS = { view: "newest", partition: "", offset: "", time: "", cursor: "", ...SEARCH_DEFAULTS };
type View = typeof DEFAULTS;

const VIEWS = [
  ["newest", "Newest"],
  ["offset", "From offset"],
  ["time", "From time"],
  ["live", "Live"],
] as const;
const HOUR_MS = 3_600_000;

export function MessagesPage({ topic = "" }: { topic?: string }) {
  return <TopicFrame topic={topic}>{(detail) => <Messages detail={detail} />}</TopicFrame>;
}

function toQuery(state: View): Query {
  const { view, partition, offset, time } = state;
  const search = toSearchQuery(state);
  const common = { partitions: partition, cut: true, decode: true, ...search };
  // A cursor would hide which partitions a search by key reads.
  const cursor = search.filterType === "key" ? "" : state.cursor;
  if (view === "live") return common;
  if (view === "offset") return { ...common, cursor, offset };
  return view === "time" ? { ...common, cursor, time } : { ...common, cursor, order: "newest" };
}

function Messages({ detail }: { detail: TopicDetail }) {
  const { name, partitions, allowed, copy } = detail;
  const [deleted, setDeleted] = useState<{ keyBytes?: Uint8Array }>();
  const [view, setView] = useQuery(DEFAULTS);
  const [isProducing, setProducing] = useState(false);
  const [round, setRound] = useState(0);
  const change = (changes: Partial<View>, push = false) => setView({ cursor: "", ...changes }, { push });
  const refresh = () => {
    change({});
    setRound((old) => old + 1);
  };
  const [subjects, chooseSubjects] = useChosenSubjects(name);
  const query = { ...toQuery(view), ...subjects };
  const key = JSON.stringify(query);
  const mayWrite = allowed.write && (copy === null || (copy.forwards && !copy.isStopped));
  const produceButton = mayWrite && (
    <div class="row">
      {allowed.read && (
        <Button icon="trash" onClick={() => setDeleted({})}>
          Delete a key
        </Button>
      )}
      <ImportButton topic={name} partitions={partitions} onImported={refresh} />
      <Button kind="primary" icon="send" onClick={() => setProducing(true)}>
        Produce a record
      </Button>
    </div>
  );
  return (
    <KeyDeletion.Provider
      value={mayWrite && detail.cleanupPolicy?.includes("compact") ? (keyBytes) => setDeleted({ keyBytes }) : undefined}
    >
      <Card flush>
        {allowed.read ? (
          <Controls view={view} partitions={partitions} change={change} action={produceButton}>
            <SubjectsBar topic={name} subjects={subjects} onChoose={chooseSubjects} />
          </Controls>
        ) : (
          <Empty icon="access" title="You may not read this topic" action={produceButton}>
            An administrator can grant the role consumer.
          </Empty>
        )}
        <ChosenSubjects.Provider value={subjects}>
          {allowed.read && view.view === "record" && (
            <OneRecord key={`${view.partition}-${view.offset}-${JSON.stringify(subjects)}`} topic={name} place={view} />
          )}
          {allowed.read && view.view === "live" && <LiveRecords key={key} topic={name} query={query} />}
          {allowed.read && view.view !== "live" && view.view !== "record" && (
            <StoredRecords
              key={key + round}
              topic={name}
              query={query}
              partitions={partitions}
              onRefresh={refresh}
              onChange={(changes) => change(changes, true)}
            />
          )}
        </ChosenSubjects.Provider>
        {isProducing && (
          <ProduceDialog
            topic={name}
            partitions={partitions}
            mayRead={allowed.read}
            onProduced={refresh}
            onClose={() => setProducing(false)}
          />
        )}
        {deleted && <DeleteKeyDialog topic={detail} {...deleted} onDone={refresh} onClose={() => setDeleted(undefined)} />}
      </Card>
    </KeyDeletion.Provider>
  );
}

interface ControlsProps {
  view: View;
  partitions: number;
  change: (changes: Partial<View>, push?: boolean) => void;
  action: ComponentChildren;
  children: ComponentChildren;
}

function Controls({ view, partitions, change, action, children }: ControlsProps) {
  const numbers = Array.from({ length: partitions }, (_, index) => [`${index}`, `Partition ${index}`] as const);
  const choose = (next: string) => {
    const time = next === "time" ? `${Math.floor((Date.now() - HOUR_MS) / 1000) * 1000}` : "";
    change({ view: next, time, offset: next === "offset" ? view.offset : "" }, true);
  };
  const setTime = (text: string) => Date.parse(text) >= 0 && change({ time: `${Date.parse(text)}` });
  return (
    <div class="messages-controls">
      <div class="toolbar">
        <Segmented<string> label="Records to show" value={view.view} onChange={choose} options={VIEWS} />
        {view.view === "offset" && (
          <TextField
            label="Offset"
            hideLabel
            placeholder="First offset"
            value={view.offset}
            onChange={(offset) => change({ offset: offset.replace(/\D/g, "") })}
            mono
          />
        )}
        {view.view === "time" && (
          <TextField
            label="Time"
            hideLabel
            type="datetime-local"
            step={1}
            value={formatLocalTime(view.time).replace(" ", "T")}
            onChange={setTime}
          />
        )}
        {view.view === "time" && <span class="muted small">{formatZone(Number(view.time) || Date.now())}</span>}
        {view.view !== "record" && (
          <Select<string>
            label="Partition"
            hideLabel
            value={view.partition}
            onChange={(partition) => change({ partition })}
            options={[["", "All partitions"], ...numbers]}
          />
        )}
        <span class="grow" />
        {action}
      </div>
      {view.view !== "record" && <SearchBar search={view} change={change} />}
      {children}
    </div>
  );
}
