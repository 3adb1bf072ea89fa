/** The page "Group". */
import { PageHeader } from "../kit/kit.ts";

export function GroupPage({ group }: { group?: string }) {
  return <PageHeader title={group ?? ""} />;
}
