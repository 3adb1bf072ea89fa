/** The page "Brokers". */
import { PageHeader } from "../kit/kit.ts";

export function BrokersPage() {
  return <PageHeader title="Brokers" />;
}
