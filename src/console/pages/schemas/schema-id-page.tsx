/** The page that redirects from a schema id to the subject version that has it. If several subjects have the id, the user chooses. */
import { useEffect } from "preact/hooks";
import { Await, Card, PageHeader, subjectUrl, useLoad, useNavigate, useQuery } from "../kit/kit.ts";
import { askRegistry } from "./registry.ts";
import { CRUMBS, Links } from "./subject-page.tsx";

const MAX_LISTED = 200;

type Uses = readonly { subject: string; version: number }[];

export function SchemaIdPage({ id = "" }: { id?: string }) {
  const [{ subject }] = useQuery({ subject: "" });
  const navigate = useNavigate();
  const uses = useLoad(
    (signal) => {
      const ask = (likely: string) =>
        askRegistry<Uses>(`/schemas/ids/${encodeURIComponent(id)}/versions`, { query: { subject: likely, deleted: true }, signal });
      // If the lookup with the suggested subject fails, it is repeated without one. The id may belong to a registry context that lacks that
      // subject.
      return ask(subject).catch(() => ask(""));
    },
    [subject],
  );
  const { data } = uses;
  const found = data?.length === 1 ? data[0] : data?.findLast((each) => each.subject === subject);
  useEffect(() => {
    if (found !== undefined) navigate(subjectUrl(found.subject, found.version), true);
  }, [found]);
  return (
    <>
      <PageHeader title={`Schema ${id}`} crumbs={CRUMBS} />
      {data === undefined ? (
        <Card>
          <Await loaded={uses}>{() => null}</Await>
        </Card>
      ) : (
        <Links title="Subjects with this schema" none="You may describe none of its subjects." places={data.slice(0, MAX_LISTED)} />
      )}
    </>
  );
}
