/**
 * Checks the settings of an Azure storage account for `weir doctor`. It writes one blob and deletes it, and the two responses show whether
 * versioning and soft delete are on. So these checks need no more permissions than a broker has.
 */
import { messageOf } from "../../base/trouble.ts";
import { CallTimeout } from "../../base/waits/call-timeout.ts";
import { sumWhole } from "../http/checksums.ts";
import { type HttpRequest, sendRequest } from "../http/send-request.ts";
import { endingWith } from "../http/store-calls.ts";
import type { BodyParts, StoreFinding, StoreUse } from "../kinds/store-kind.ts";
import type { AzureContainer } from "./azure-container.ts";
import { AzureDialect, FLAT_REMEDY } from "./azure-dialect.ts";
import type { AzureLogin } from "./azure-login.ts";

type Parts = Pick<BodyParts, "clock" | "random">;
/** Signs and sends one request to Azure Blob Storage. Resolves with the response's headers, and rejects if the request fails. */
type Ask = (request: HttpRequest, content?: Uint8Array) => Promise<Headers>;

const TIMEOUT_MS = 10_000;
const SAS_WARNING_MS = 14 * 86_400_000;

const ok = (check: string, detail: string): StoreFinding => ({ check, verdict: "ok", detail, remedy: null });
const warning = (check: string, detail: string, remedy: string): StoreFinding => ({ check, verdict: "warning", detail, remedy });
const unknown = (check: string, detail: string, remedy: string): StoreFinding => ({ check, verdict: "unknown", detail, remedy });

export async function inspectAccount(named: AzureContainer, login: AzureLogin, use: StoreUse, parts: Parts): Promise<StoreFinding[]> {
  const dialect = new AzureDialect(named, login);
  const ask = makeAsk(dialect, parts);
  const show = `az storage account show --name ${named.account}`;
  const account = await ask(dialect.toContainerRead("restype=account&comp=properties")).then(judgeAccount, (error) =>
    unknown("storage account", `cannot read its redundancy: ${messageOf(error)}`, `check with \`${show}\` that it is zone-redundant`),
  );
  const nonce = Buffer.from(parts.random.fillBytes(new Uint8Array(8))).toString("hex");
  const key = [named.prefix, `probe/doctor-${nonce}`].filter(Boolean).join("/");
  const protection = await tryDeletion(dialect, ask, key).then(
    ([written, deleted]) => judgeProtection(written, deleted, use),
    (error) => [unknown("soft delete", `cannot write and delete a blob: ${messageOf(error)}`, "correct the permissions first")],
  );
  const rules = `az storage account management-policy show --account-name ${named.account}`;
  const lifecycle = unknown(
    "lifecycle rules",
    "the Blob service does not show them",
    `check with \`${rules}\` that none covers this prefix`,
  );
  return [judgeLogin(login, parts.clock.wallMs()), account, ...protection, lifecycle];
}

function makeAsk(dialect: AzureDialect, { clock }: Parts): Ask {
  let credentials: ReturnType<AzureDialect["askCredentials"]> | undefined;
  return async (request, content) => {
    const timeout = new CallTimeout(clock, TIMEOUT_MS, undefined);
    try {
      credentials ??= dialect.askCredentials();
      const signed = dialect.authorize(request, await endingWith(timeout.signal, credentials), clock.wallMs());
      const { status, headers, body } = await sendRequest(signed, content, timeout.signal).catch((error: unknown) => {
        // The runtime's error message may contain the URL, whose query has the secret SAS. So the query is removed.
        throw new Error(messageOf(error).replace(/\?\S+/g, ""));
      });
      await body?.cancel();
      if (status >= 300) throw new Error(`HTTP ${status} ${headers.get("x-ms-error-code") ?? ""}`.trim());
      return headers;
    } finally {
      timeout.dispose();
    }
  };
}

async function tryDeletion(dialect: AzureDialect, ask: Ask, key: string): Promise<[Headers, Headers]> {
  const bytes = Buffer.from("doctor\n");
  const write = dialect.toWrite(key, sumWhole(bytes, dialect.checksum), true);
  const written = await ask({ ...write, headers: { ...write.headers, "content-length": String(bytes.length) } }, bytes);
  return [written, await ask(dialect.toDelete(key))];
}

function judgeLogin(login: AzureLogin, nowMs: number): StoreFinding {
  const check = "Azure credentials";
  if (login.kind !== "sas") return ok(check, login.kind === "key" ? `the account key in ${login.source}` : `tokens for ${login.source}`);
  const sas = `the SAS in ${login.source}`;
  if (login.endMs === undefined) return unknown(check, `${sas} does not say when it ends`, "check its stored access policy");
  const [end, remedy] = [new Date(login.endMs).toISOString(), "restart the brokers with a new SAS, or use a managed identity"];
  if (login.endMs <= nowMs) return { check, verdict: "failed", detail: `${sas} ended at ${end}`, remedy };
  return login.endMs - nowMs < SAS_WARNING_MS ? warning(check, `${sas} ends at ${end}`, remedy) : ok(check, `${sas} ends at ${end}`);
}

function judgeAccount(headers: Headers): StoreFinding {
  const [check, sku] = ["storage account", headers.get("x-ms-sku-name")];
  if (headers.get("x-ms-is-hns-enabled") === "true") {
    return { check, verdict: "failed", detail: "it has a hierarchical namespace", remedy: FLAT_REMEDY };
  }
  if (sku === null) return unknown(check, "the response does not name its redundancy", "check that the account is zone-redundant");
  if (sku.endsWith("ZRS")) return ok(check, `${sku} survives the loss of a zone`);
  return warning(
    check,
    `${sku} keeps its current copies in one data center`,
    "convert the account to ZRS or GZRS to survive the loss of a zone",
  );
}

function judgeProtection(written: Headers, deleted: Headers, { hasShortLivedObjects }: StoreUse): StoreFinding[] {
  const judge = (check: string, isOn: boolean, flag: string): StoreFinding => {
    if (!isOn) return ok(check, "off");
    if (!hasShortLivedObjects) return ok(check, "on, so blobs are still billed after retention or merging has deleted them");
    const detail = "deleted WAL objects and relay objects are kept and billed, so every produced byte is stored once more";
    return warning(check, detail, `turn it off with \`az storage account blob-service-properties update ${flag} false\``);
  };
  const isVersioned = written.has("x-ms-version-id");
  // Azure's header x-ms-delete-type-permanent normally shows whether soft delete is on. With blob versioning no deletion is permanent, so
  // the header is then ignored.
  const permanent = isVersioned ? null : deleted.get("x-ms-delete-type-permanent");
  return [
    permanent === null
      ? unknown("soft delete", "the response to a deletion does not show it", "check the account's data protection settings")
      : judge("soft delete", permanent === "false", "--enable-delete-retention"),
    judge("versioning", isVersioned, "--enable-versioning"),
  ];
}
