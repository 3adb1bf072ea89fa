/** The page "Topics". */
import { PageHeader } from "../kit/kit.ts";

export function TopicsPage() {
  return <PageHeader title="Topics" />;
}
