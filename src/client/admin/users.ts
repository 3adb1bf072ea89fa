/** Users with SCRAM credentials. A password is hashed here, and only the result reaches a broker. */

import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type AlterUserScramCredentialsRequest,
  alterUserScramCredentialsApi,
  newAlterUserScramCredentialsRequest,
} from "../../protocol/messages/alter-user-scram-credentials.ts";
import {
  describeUserScramCredentialsApi,
  newDescribeUserScramCredentialsRequest,
} from "../../protocol/messages/describe-user-scram-credentials.ts";
import type { PasswordHasher } from "../../security/sasl/password-hasher.ts";
import { findScramMechanism, randomText, type ScramMechanism, scramTypeOf } from "../../security/scram.ts";
import { expectNone, expectSuccess } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { accessTask } from "../plain-errors.ts";

export interface ScramUser {
  readonly name: string;
  readonly credentials: { readonly mechanism: ScramMechanism; readonly iterations: number }[];
}

/**
 * Reads the SCRAM mechanisms and iterations of the user `name`, or of all users if it is null. A user that does not exist gives an empty
 * list.
 */
export function readUsers(client: KafkaClient, name: string | null): Promise<readonly ScramUser[]> {
  return client.retrying(async () => {
    const request = newDescribeUserScramCredentialsRequest({ users: name === null ? null : [{ name }] });
    const { errorCode, errorMessage, results } = await (await client.any()).request(describeUserScramCredentialsApi, request);
    expectNone(errorCode, accessTask("users cannot be listed", "see the users", "DESCRIBE"), errorMessage);
    return results.flatMap(({ user, credentialInfos, ...result }) => {
      if (result.errorCode === ErrorCodes.RESOURCE_NOT_FOUND) return [];
      expectSuccess(result, `user ${JSON.stringify(user)}`);
      const credentials = credentialInfos.map(({ mechanism, iterations }) => ({ mechanism: findScramMechanism(mechanism)!, iterations }));
      return [{ name: user, credentials }];
    });
  });
}

/** Sets a user's password. For each SCRAM mechanism in `user.credentials`, it creates or replaces the credential. */
export async function setPassword(client: KafkaClient, hasher: PasswordHasher, user: ScramUser, password: string): Promise<void> {
  const { name, credentials } = user;
  const changes = credentials.map(async ({ mechanism, iterations }) => {
    const salt = Buffer.from(randomText(client.options.random));
    const saltedPassword = await hasher.salt(mechanism, password, salt, iterations);
    return { upsertions: [{ name, mechanism: scramTypeOf(mechanism), iterations, salt, saltedPassword }] };
  });
  await alterUser(client, name, await Promise.all(changes));
}

export function deleteUser(client: KafkaClient, { name, credentials }: ScramUser): Promise<void> {
  const changes = credentials.map(({ mechanism }) => ({ deletions: [{ name, mechanism: scramTypeOf(mechanism) }] }));
  return alterUser(client, name, changes);
}

/** Sends one request for each change, because Kafka's protocol allows only one change of a user in a request. */
async function alterUser(client: KafkaClient, name: string, changes: readonly Partial<AlterUserScramCredentialsRequest>[]): Promise<void> {
  const changing = accessTask(`user ${JSON.stringify(name)}`, "create, change or delete users", "ALTER");
  for (const change of changes) {
    await client.retrying(async () => {
      const { results } = await (await client.any()).request(alterUserScramCredentialsApi, newAlterUserScramCredentialsRequest(change));
      // RESOURCE_NOT_FOUND is ignored, because an earlier attempt may already have deleted the credential.
      for (const result of results) if (result.errorCode !== ErrorCodes.RESOURCE_NOT_FOUND) expectSuccess(result, changing);
    });
  }
}
