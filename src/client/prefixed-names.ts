/**
 * Lets a client see another cluster as if each topic, group and transactional id there had a prefix. A cluster link that copies into a
 * tenant uses this, so that all of the link's code sees names with the tenant's prefix. ACLs and quotas are not renamed here, because they
 * need other changes too (`links/tenant-permissions.ts`).
 */
import { DecodeError } from "../protocol/codec-error.ts";
import { ConfigResourceType } from "../protocol/config-resource.ts";
import { renameAssignment } from "../protocol/consumer-protocol.ts";
import { type DescribeConfigsRequest, type DescribeConfigsResponse, describeConfigsApi } from "../protocol/messages/describe-configs.ts";
import { type DescribeGroupsResponse, describeGroupsApi } from "../protocol/messages/describe-groups.ts";
import { addPrefix, removePrefix } from "../protocol/name-prefix.ts";
import { MAX_STRING_BYTES, Reader } from "../protocol/reader.ts";
import { Writer } from "../protocol/writer.ts";

/**
 * A protocol reader that adds the tenant's prefix to every topic, group and transactional id. The base class does not add it to the special
 * names that refer to another tenant's shared topic. This class always adds it, because a name from a link's source cluster must never
 * refer to such a topic.
 */
class PrefixingReader extends Reader {
  override toStoredName(name: string): string;
  override toStoredName(name: string | null): string | null;
  override toStoredName(name: string | null): string | null {
    const stored = name && addPrefix(this.namePrefix, name);
    if (stored === null || Buffer.byteLength(stored) <= MAX_STRING_BYTES) return stored;
    throw new DecodeError(`a name has more than ${MAX_STRING_BYTES} bytes with the prefix ${this.namePrefix}`);
  }
}

class ShorteningWriter extends Writer {
  override toShortName(name: string): string;
  override toShortName(name: string | null): string | null;
  override toShortName(name: string | null): string | null {
    return name && removePrefix(this.namePrefix, name);
  }
}

export function openReader(frame: Uint8Array, namePrefix: string): Reader {
  return namePrefix === "" ? new Reader(frame) : Object.assign(new PrefixingReader(frame), { namePrefix });
}

export function openWriter(namePrefix: string): Writer {
  return namePrefix === "" ? new Writer() : Object.assign(new ShorteningWriter(), { namePrefix });
}

function renameTopics<Resource extends { readonly resourceType: number; readonly resourceName: string }>(
  resources: readonly Resource[],
  rename: (name: string) => string,
): Resource[] {
  return resources.map((each) =>
    each.resourceType === ConfigResourceType.TOPIC ? { ...each, resourceName: rename(each.resourceName) } : each,
  );
}

/**
 * Removes `prefix` from the topic names in a DescribeConfigs request. The protocol codec cannot do that, because it does not know that
 * these resource names are topic names.
 */
export function shortenRequest<Request>(apiKey: number, request: Request, prefix: string): Request {
  if (prefix === "" || apiKey !== describeConfigsApi.key) return request;
  return { ...request, resources: renameTopics((request as DescribeConfigsRequest).resources, (name) => removePrefix(prefix, name)) };
}

/**
 * Adds the prefix to those topic names in a response that the protocol codec treats as plain strings or bytes. These are the resource names
 * of DescribeConfigs, and the names inside the binary assignments of DescribeGroups.
 */
export function prefixResponse<Response>(apiKey: number, response: Response, prefix: string): Response {
  if (prefix === "") return response;
  const rename = (name: string): string => addPrefix(prefix, name);
  if (apiKey === describeConfigsApi.key)
    return { ...response, results: renameTopics((response as DescribeConfigsResponse).results, rename) };
  for (const { protocolType, members } of apiKey === describeGroupsApi.key ? (response as DescribeGroupsResponse).groups : []) {
    if (protocolType === "consumer")
      for (const member of members) member.memberAssignment = renameAssignment(member.memberAssignment, rename);
  }
  return response;
}
