/** The page "Access". */
import { PageHeader } from "../kit/kit.ts";

export function AccessPage({ section = "users" }: { section?: string }) {
  return <PageHeader title={section} />;
}
