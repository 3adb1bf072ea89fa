/**
 * Hides the findings (diagnosed problems) that the setting `findings.silenced` lists. Brokers apply the setting themselves, so that all
 * clients and the metric agree, and no user learns the group and client names in it.
 */
import type { Config } from "../../config/config.ts";
import type { FindingCode } from "../../config/findings/finding-codes.ts";
import { SILENCED, type Silence, tryReadSilence } from "../../config/findings/silences.ts";
import type { HistoryFindingFields } from "../../protocol/groups/history-findings.ts";
import { gradeGroupFinding, gradeHistoryFinding, gradeTransaction } from "../../protocol/lag/finding-grades.ts";
import type { GroupFindingFields } from "../../protocol/lag/lag-report.ts";
import type { OpenTransactionFields } from "../../protocol/open-transaction.ts";
import type { Application } from "../applications/application.ts";
import type { Applications } from "../applications/applications.ts";

export interface SilencedSources {
  readonly config: Pick<Config, "getList">;
  readonly applications: Pick<Applications, "list">;
}

/** Says which findings are silenced. It reads the setting once, so create a new instance for each report. */
export class Silenced {
  /** The group ids or client ids for which findings are silenced. The key is the finding's code and the scope, "group" or "application". */
  readonly #names = new Map<string, Set<string>>();
  readonly #applications: SilencedSources["applications"];
  readonly #byCode = new Map<FindingCode, readonly Application[]>();

  constructor({ config, applications }: SilencedSources) {
    this.#applications = applications;
    for (const { code, scope, name } of config.getList(SILENCED).flatMap((entry) => tryReadSilence(entry) ?? []))
      this.#names.getOrInsert(`${code} ${scope}`, new Set()).add(name);
  }

  hasClient(code: FindingCode, clientId: string | null): boolean {
    return clientId !== null && this.#has(code, "application", clientId);
  }

  hasGroupFinding(finding: GroupFindingFields): boolean {
    return this.#hasGroup(gradeGroupFinding(finding).code, finding.group, finding.clients ?? []);
  }

  hasHistoryFinding(finding: HistoryFindingFields): boolean {
    return this.#hasGroup(gradeHistoryFinding(finding).code, finding.group, finding.member === null ? [] : [finding.member]);
  }

  hasTransaction(open: OpenTransactionFields): boolean {
    const isUser = ({ transactionalIds }: Application): boolean =>
      transactionalIds.listSince(Number.NEGATIVE_INFINITY).some((id) => id === open.transactionalId);
    return this.listApplications(gradeTransaction(open).code).some(isUser);
  }

  /** Lists this broker's client applications for which `findings.silenced` hides the warning with this code. */
  listApplications(code: FindingCode): readonly Application[] {
    if (!this.#names.has(`${code} application`)) return [];
    return this.#byCode.getOrInsertComputed(code, () => [
      ...this.#applications.list().filter(({ clientId }) => this.hasClient(code, clientId)),
    ]);
  }

  #has(code: FindingCode, scope: Silence["scope"], name: string): boolean {
    return this.#names.get(`${code} ${scope}`)?.has(name) === true;
  }

  /**
   * Returns whether a warning about a consumer group is silenced, by the group's id or by the client id of one of `members`. If `members`
   * is empty, the client ids of all applications that use the group are checked.
   */
  #hasGroup(code: FindingCode, group: string, members: readonly { readonly clientId: string }[]): boolean {
    if (this.#has(code, "group", group)) return true;
    if (members.length > 0) return members.some(({ clientId }) => this.hasClient(code, clientId));
    return this.listApplications(code).some(({ groups }) => groups.listSince(Number.NEGATIVE_INFINITY).includes(group));
  }
}
