/** The page "Overview". */
import { PageHeader } from "../kit/kit.ts";

export function OverviewPage() {
  return <PageHeader title="Overview" />;
}
