/**
 * Reduces the Java stack trace of a failed connector to the parts that cannot reveal a secret: the classes of the exceptions, their first
 * frames, and the common words of their messages.
 * A message can quote a record. It can also quote a secret that is encoded, has been replaced since, or came from a config provider. A
 * search for the values of the connector's settings would find none of those. So a word is shown only if it is on an allowlist.
 */
import { type RawSettings, type ShownSetting, tryShowValue } from "./harmless-settings.ts";

const COMMON_WORDS: ReadonlySet<string> = new Set(
  `a aborted access acquire additional after all allowed already an and any are argument array as at attempt attempts authenticate
  authentication authorization authorized available avro bad batch be because been before being between binlog bootstrap broken broker
  brokers bucket buffer but by byte byte[] bytes call can can't cannot cast certificate certification change character check class client
  close closed cluster column columns commit communications config configuration configured connect connecting connection connector
  constraint construct consumer contain contains conversion convert converter converting correct could couldn't create creating credentials
  data database default definition denied deserialization deserialize deserializing did directory disk do does doesn't due duplicate during
  empty end entry error errors establish exceeded exception execute exhausted exist exists exiting expected expecting expired fail failed
  failure fatal fenced fetch fetching field fields file find flush for forbidden format found from get given group had handler handshake has
  have header heap host hostname id if illegal in incompatible incorrect index initialize input insert instance into invalid is it its
  jaas java json kafka key large larger left length level limit link list load lock log login long longer lost magic malformed many map
  match matching maximum may mechanism member memory message metadata method missing mode more ms must name network new no node none not
  null number object occurred of offset offsets on one only open operation or out parse parsing partition partitions password path payload
  peer permission permissions pipe pkix plain please poll port position primary privileges processing producer property protobuf protocol
  provided provider query queue quota reached read reading received record records recover refused register registering registry rejected
  relation remote replication request requested required requires reset resolvable resolve response retries retrieving retry returned role
  route row sasl schema schemas send sending serialization serialize serializing server service set should sink size slot snapshot socket
  source space specified sql ssl start starting state statement status stop stopped string struct subject such support supported syntax
  table target task tasks than that the there this time timed timeout to token tolerance too topic topics transaction transformation try
  trying type unable unauthorized unavailable uncaught unexpected unique unknown unreachable unrecognized unrecoverable unsupported until
  up update url urls use used user username using valid validation value values version violates waiting was were when which while will
  with within without worker write writing you your
  active alter also another attempting automatically both called changes conflict current deadlock declared defined deleted disabled
  either enable enabled equal even every extracting foreign further greater increase instead integer least less logical manually
  maps might multiple need needs non-null numeric optional other recoverable restart restarted rows same see serialized since smaller
  tables tombstone unset unsuccessful what whether would`.split(/\s+/),
);

/**
 * An allowlist of class names and setting names that may appear in a filtered stack trace, even if the connector's own settings do not
 * contain them. They occur in the errors of Kafka Connect and of common plugins.
 */
const KNOWN_NAMES: ReadonlySet<string> = new Set(
  `JsonConverter StringConverter ByteArrayConverter AvroConverter ProtobufConverter JsonSchemaConverter JsonNode HashMap schemas.enable
  key.converter value.converter header.converter schema.registry.url errors.tolerance tasks.max max.request.size message.max.bytes
  max.message.bytes max.poll.interval.ms max.poll.records buffer.memory offset.flush.timeout.ms auto.create auto.evolve pk.mode pk.fields
  insert.mode delete.enabled key.ignore schema.ignore snapshot.mode wal_level binlog_format binlog_row_image max_replication_slots
  pg_hba.conf record_key record_value`.split(/\s+/),
);

const HIDDEN = "…";
const CAUSE =
  /(?:^|\nCaused by: )((?:[a-z]\w{0,40}\.){1,12}[A-Z][\w$]{0,100}(?:Exception|Error|Throwable))(?=[:\r\n]|$)(?::([^\n]*))?\r?((?:\n\tat [^\n]*){0,3})/g;
const FRAME = /^\tat [\w$./<>@-]{1,300}\((?:[\w$]{1,100}\.(?:java|scala|kt)(?::\d{1,6})?|Native Method|Unknown Source)\)$/;
const MAX_CAUSES = 8;
const MAX_MESSAGE_WORDS = 60;
const MAX_WORD_LENGTH = 300;

const splitWords = (text: string): string[] => [/[^a-z]+/, /\D+/, /[^\w.]+/].flatMap((gap) => text.toLowerCase().split(gap));

/** Returns the class names of the exceptions in a Java stack trace, without their messages. The last is the root cause. */
export const listExceptions = (trace: string): string[] => [...trace.matchAll(CAUSE)].slice(-MAX_CAUSES).map(([, type]) => type!);

/**
 * Returns a function that reduces a stack trace of this connector to the parts that may be shown. In its result, the last line that is not
 * indented is the root cause.
 */
export function makeTraceFilter(settings: RawSettings, shown: readonly ShownSetting[]): (trace: string) => string {
  const own = new Set(shown.flatMap(({ name, value }) => [name, ...(value?.split(/\s*,\s*/) ?? [])]));
  const hidden = Object.entries(settings).filter(([name, value]) => name !== "name" && tryShowValue(name, value) === undefined);
  // A word that occurs in the value of a hidden setting is removed from the stack trace, even if it is on an allowlist. A password can be a
  // common word, or equal the value of a setting that is shown.
  const suspect = new Set(hidden.flatMap(([, value]) => splitWords(value ?? "")));
  const isKnown = (token: string): boolean => {
    if (token.length > MAX_WORD_LENGTH) return false;
    const word = token.replace(/^["'([]{1,2}/, "").replace(/(?<!\[)["')\]]{0,2}[.,:;!]?$/, "");
    const lower = word.toLowerCase();
    // The name of a setting may be followed by a boolean value, as in schemas.enable=false.
    const name = word.replace(/=(?:true|false)$/, "");
    if (KNOWN_NAMES.has(name) && !own.has(word)) return !hidden.some(([, value]) => value?.toLowerCase().includes(name.toLowerCase()));
    return word !== "" && (own.has(word) || COMMON_WORDS.has(lower)) && !suspect.has(lower);
  };
  const showMessage = (message: string): string => {
    const words = message.trim().split(/\s+/, MAX_MESSAGE_WORDS + 1);
    const kept = words.map((word, index) => (index < MAX_MESSAGE_WORDS && isKnown(word) ? word : HIDDEN));
    return kept.filter((word, index) => word !== HIDDEN || kept[index - 1] !== HIDDEN).join(" ");
  };
  return (trace) => {
    const causes = [...trace.matchAll(CAUSE)].slice(-MAX_CAUSES).map(([, type, message, frames = ""]) => {
      const head = message === undefined ? type : `${type}: ${showMessage(message)}`;
      return [head, ...frames.split(/\r?\n|\r/).filter((frame) => FRAME.test(frame))].join("\n");
    });
    return causes.join("\nCaused by: ") || HIDDEN;
  };
}
