/** Parses the XML responses of Azure Blob Storage: blob listings and error responses. */
import type { HttpAnswer, Verdict } from "../http/dialect.ts";
import type { FolderPage, ObjectInfo } from "../object-store.ts";

type Value = Bun.XML.Value | Bun.XML.Value[] | undefined;

/** A page of a blob listing, without the folders of a hierarchical namespace. */
export interface BlobListing extends FolderPage {
  /** Whether an entry of this page shows that the storage account has a hierarchical namespace. */
  readonly isHierarchical: boolean;
}

/**
 * Returns undefined if the text is not a complete listing. One unreadable entry invalidates it, because an omitted key would count as
 * absent.
 */
export function parseBlobListing(text: string): BlobListing | undefined {
  const { Blobs: blobs, NextMarker: marker } = toElement(parseXml(text)?.EnumerationResults);
  if (typeof marker !== "string" || blobs === undefined || Array.isArray(blobs)) return undefined;
  const { Blob: entries = [], ...others } = toElement(blobs);
  if (Object.keys(others).length > 0 || (typeof blobs === "string" && blobs.trim() !== "")) return undefined;
  const objects: ObjectInfo[] = [];
  let isHierarchical = false;
  for (const entry of [entries].flat()) {
    const { Name: name, Properties: properties } = toElement(entry);
    const { "Content-Length": length, "Last-Modified": modified, ResourceType: type } = toElement(properties);
    isHierarchical ||= type !== undefined;
    if (type === "directory") continue;
    const [key, facts] = [readName(name), toFacts(length, modified)];
    if (key === undefined || facts === undefined) return undefined;
    objects.push({ key, ...facts });
  }
  return { objects, token: marker || undefined, isHierarchical };
}

/** Parses Content-Length and Last-Modified, which come from a listing or from response headers. */
export function toFacts(length: unknown, modified: unknown): Omit<ObjectInfo, "key"> | undefined {
  if (typeof length !== "string" || !/^\d{1,15}$/.test(length) || typeof modified !== "string") return undefined;
  const lastModifiedMs = Date.parse(modified);
  return Number.isNaN(lastModifiedMs) ? undefined : { sizeBytes: Number(length), lastModifiedMs };
}

/** Returns the name of a blob in a listing. Azure percent-encodes a name with characters that XML forbids, so such a name is decoded. */
function readName(name: Value): string | undefined {
  if (typeof name === "string") return name || undefined;
  const { "#text": text, "@Encoded": encoded } = toElement(name);
  if (typeof text !== "string") return undefined;
  try {
    return encoded === "true" ? decodeURIComponent(text) : text;
  } catch {
    return undefined;
  }
}

function parseXml(text: string): Bun.XML.Document | undefined {
  // A DOCTYPE can declare XML entities that expand without limit. Azure never sends one, so such a document is rejected.
  if (text.includes("<!DOCTYPE")) return undefined;
  try {
    return Bun.XML.parse(text.replace(/^\uFEFF/, ""));
  } catch {
    return undefined;
  }
}

function toElement(value: Value): Partial<Bun.XML.Element> {
  return typeof value === "object" && !Array.isArray(value) ? value : {};
}

const REHYDRATE = "Rehydrate the blob to the hot tier, and exclude this prefix from the account's lifecycle management rules.";
const IMMUTABLE = "Use a container without an immutability policy and without a legal hold, because Weir replaces and deletes its blobs.";
const ENABLE_KEY =
  "Check that the account's encryption key exists in Key Vault and is enabled, and that the account's identity may use it.";
const LEASED = "Break the blob's lease. Weir takes none, so another program has it.";

/** Maps Azure's error codes to their meanings and remedies. */
const VERDICTS: ReadonlyMap<string, Verdict> = new Map<string, Verdict>([
  ["BlobNotFound", { meaning: "missing" }],
  ["ContainerNotFound", { meaning: "store-no-bucket" }],
  ["ContainerBeingDeleted", { meaning: "store-no-bucket" }],
  ["Crc64Mismatch", { meaning: "store-checksum-mismatch" }],
  ["AuthenticationFailed", { meaning: "credentials-refused" }],
  ["InvalidAuthenticationInfo", { meaning: "credentials-refused" }],
  [
    "AuthorizationFailure",
    { remedy: "Allow this machine's network in the storage account's firewall. A SAS must be valid for this container." },
  ],
  ["KeyBasedAuthenticationNotPermitted", { remedy: "The account forbids keys. Unset the key or the SAS, and use a managed identity." }],
  ["AccountIsDisabled", { remedy: "Enable the storage account and its subscription." }],
  ["InsufficientAccountPermissions", { remedy: "Enable the storage account and its subscription, and use its primary endpoint." }],
  ["AuthorizationSourceIPMismatch", { remedy: "Use a SAS whose range of addresses includes this machine's." }],
  ["AuthorizationProtocolMismatch", { remedy: "Use an https:// endpoint. The SAS allows no other protocol." }],
  ["AuthorizationServiceMismatch", { remedy: "Use a SAS that includes the Blob service." }],
  ["AuthorizationResourceTypeMismatch", { remedy: "Use a SAS that includes the resource types Container and Object." }],
  ["UnauthorizedBlobOverwrite", { remedy: "Use a SAS with the permission Write. Create alone cannot replace a blob." }],
  ["InvalidResourceName", { remedy: "Correct the container's name in the URL. It has 3 to 63 lowercase letters, digits and hyphens." }],
  ["ContainerDisabled", { remedy: "The container is disabled. Ask the account's administrator or Azure's support to enable it." }],
  ["KeyVaultEncryptionKeyNotFound", { remedy: ENABLE_KEY }],
  ["KeyVaultAccessTokenCannotBeAcquired", { remedy: ENABLE_KEY }],
  ["KeyVaultVaultNotFound", { remedy: ENABLE_KEY }],
  ["AccountRequiresHttps", { meaning: "store-redirected" }],
  ["BlobArchived", { remedy: REHYDRATE }],
  ["BlobBeingRehydrated", { remedy: REHYDRATE }],
  ["BlobImmutableDueToPolicy", { remedy: IMMUTABLE }],
  ["BlobImmutableDueToLegalHold", { remedy: IMMUTABLE }],
  ["LeaseIdMissing", { remedy: LEASED }],
  ["SnapshotsPresent", { remedy: "Delete the blob's snapshots, and exclude this prefix from what makes them." }],
]);

/**
 * Classifies an error response of Azure Blob Storage, mainly by its error code (`Dialect.judge`). ServerBusy (503) and OperationTimedOut
 * (500) get no special meaning here, so the caller classifies them by their HTTP status.
 */
export function judgeAnswer({ operation, status, headers, text }: HttpAnswer): Verdict {
  const { Code: inBody, Message: message, AuthenticationErrorDetail: detail } = toElement(parseXml(text)?.Error);
  // The response to a HEAD request has no body, so its error code is only in the header.
  const code = headers.get("x-ms-error-code") ?? (typeof inBody === "string" ? inBody : "");
  // Only the first sentence of the error detail is kept, because the rest quotes the signature and the signed text.
  const reason = typeof detail === "string" ? detail.replace(/(?:\. |\n).*/s, "").replace(/'[\w+/=]{40,}'/g, "") : "";
  const said = [code, typeof message === "string" ? message.split("\n")[0] : "", reason].filter(Boolean).join(": ");
  // For a create-if-absent PUT, any 412 with an Azure error code means that the blob exists. That includes the 412 for a leased blob,
  // because only an existing blob can have a lease.
  const isTaken = status === 409 ? code === "BlobAlreadyExists" : status === 412 && code !== "";
  if (operation === "createOnce" && isTaken) return { meaning: "exists", said };
  // Azure rejects a request whose date is more than 15 minutes off. The next request takes its date from this response's Date header.
  if (code === "AuthenticationFailed" && /date header too/i.test(reason)) return { meaning: "store-clock-skew", said };
  if (code === "BlobNotFound" && status !== 404) return { said };
  return { ...(VERDICTS.get(code) ?? (status === 401 ? { meaning: "credentials-refused" } : {})), said };
}
