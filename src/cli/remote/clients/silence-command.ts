/**
 * `weir cluster silence` lists, adds and removes silences. A silence stops the brokers from reporting one kind of finding, such as
 * `group-stuck`, for one consumer group or application.
 */
import { mistake } from "../../../base/trouble.ts";
import { addSilence, readSilences, removeSilence } from "../../../client/admin/findings/change-silences.ts";
import type { Silence } from "../../../config/findings/silences.ts";
import { renderJson, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { escapeInvisible, NAME_CHARACTERS, showText } from "../client-text.ts";

export async function listSilences({ client, output, print }: BrokerSession): Promise<void> {
  const silences = await readSilences(client);
  const rows = silences.map(({ code, scope, name }) => [code, scope, showText(name, NAME_CHARACTERS)]);
  if (output === "json") await print(escapeInvisible(renderJson({ silences })));
  else await print(rows.length === 0 ? "No finding is silenced.\n" : renderTable(["code", "scope", "name"], rows));
}

export async function changeSilence({ client, output, print }: BrokerSession, silence: Silence, isRemoved: boolean): Promise<void> {
  const { code, scope, name } = silence;
  const subject = `for ${scope} ${showText(JSON.stringify(name), NAME_CHARACTERS)}`;
  if (!isRemoved) await addSilence(client, silence);
  else if (!(await removeSilence(client, silence)))
    throw mistake("silence-not-found", `that finding is not silenced ${subject}`, "`weir cluster silence` lists the silenced findings");
  const text = `${code} is ${isRemoved ? "reported again" : "silenced"} ${subject}.\n`;
  await print(output === "json" ? escapeInvisible(renderJson({ ...silence, isSilenced: !isRemoved })) : text);
}
