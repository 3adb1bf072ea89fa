/** The page "Groups". */
import { PageHeader } from "../kit/kit.ts";

export function GroupsPage() {
  return <PageHeader title="Groups" />;
}
