/** Shows the single record that the URL names, even if its transaction is open or aborted. */
import { useContext } from "preact/hooks";
import type { RecordPage, TopicRecord } from "../../api/records/record-schemas.ts";
import { Await, api, LinkButton, Notice, useLoad } from "../kit/kit.ts";
import { ChosenSubjects, type Subjects } from "../schemas/chosen-subjects.tsx";
import { RecordList } from "./record-list.tsx";
import { EVEN_UNCOMMITTED, recordPath, recordsPath, recordUrl } from "./record-urls.ts";
import { UncommittedNotice } from "./uncommitted-notice.tsx";

type Place = { readonly partition: string; readonly offset: string };

async function load(topic: string, place: Place, subjects: Subjects, signal: AbortSignal) {
  const query = { cut: true, decode: true, ...subjects, ...EVEN_UNCOMMITTED };
  const record = await api<TopicRecord>(recordPath(topic, place), { query, signal });
  const { partition, offset } = record;
  const page = await api<RecordPage>(recordsPath(topic), { query: { partitions: partition, offset, limit: 1, cut: true }, signal });
  const held = page.uncommitted.filter(({ start }) => BigInt(start) <= BigInt(offset));
  const isPassed = page.records.length > 0 ? page.records[0]!.offset !== offset : page.scanned.bytes > 0;
  return { record, held, isAborted: held.length === 0 && isPassed };
}

export function OneRecord({ topic, place }: { topic: string; place: Place }) {
  const subjects = useContext(ChosenSubjects);
  const loaded = useLoad((signal) => load(topic, place, subjects, signal), []);
  const isHidden = loaded.data !== undefined && (loaded.data.isAborted || loaded.data.held.length > 0);
  return (
    <>
      <Await loaded={loaded}>
        {({ record, held, isAborted }) => (
          <>
            {held.length > 0 && <UncommittedNotice topic={topic} ranges={held} title="This record waits for an open transaction" />}
            {isAborted && (
              <Notice tone="warning" title="The transaction of this record was aborted">
                Consumers with read_committed never receive it.
              </Notice>
            )}
            <RecordList topic={topic} records={[record]} isOpen />
          </>
        )}
      </Await>
      <div class="row messages-more">
        <LinkButton href={recordUrl(topic, place, "offset") + (isHidden ? "&uncommitted=1" : "")}>List the partition from here</LinkButton>
      </div>
    </>
  );
}
