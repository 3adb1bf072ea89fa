/** The page "Log in". */
import { PageHeader } from "../kit/kit.ts";

export function LoginPage() {
  return <PageHeader title="Log in" />;
}
