/** Planted bugs of the boundary of tenants that unit tests must notice. */
import type { Mutant } from "../mutant.ts";

const tests = ["test/unit/api/tenants/boundary.test.ts"];

export const TENANT_RULES: readonly Mutant[] = [
  {
    name: "tenant-boundary-only-logs",
    harm: "with authorizer.log.only, a member reads other tenants",
    file: "src/security/acl-authorizer.ts",
    find: "settings.isLogOnly && !isOutside",
    replace: "settings.isLogOnly",
    tests,
  },
  {
    name: "tenant-counts-foreign-topics",
    harm: "a member's figures include the topics of others",
    file: "src/api/stats/topic-survey.ts",
    find: "if (!isVisible(topic.name)) {",
    replace: "if (false) {",
    tests,
  },
  {
    name: "tenant-renews-foreign-token",
    harm: "a member that is named as a renewer can log in as a user outside its tenant",
    file: "src/api/handlers/41-describe-delegation-token.ts",
    find: ".filter(([, { owner }]) => isKnown(owner))",
    replace: "",
    tests,
  },
  {
    name: "tenant-guesses-producer-id",
    harm: "a member writes into another tenant's transaction",
    file: "src/api/handlers/28-txn-offset-commit.ts",
    find: "isMember(authorizer, connection)",
    replace: "false",
    tests,
  },
];
