/** Shows why the broker has refused a write (`client/records/write-refusal.ts`), and lets the user say that the write is meant. */
import { useRef, useState } from "preact/hooks";
import type { AllowableCode } from "../../../../client/records/write-refusal.ts";
import { ApiError, Checkbox, Notice, Select, toSentence, UserText } from "../../kit/kit.ts";

/** The advice for each refusal. It replaces the HTTP API's, which names query parameters instead of the dialog's controls. */
const ALLOWABLE: Readonly<Record<AllowableCode, string>> = {
  "key-type": "Check the kind of the key.",
  "keys-split": "Turn off “Keep the partitions”, or import into a topic with that number of partitions.",
  "other-partitioner": "Turn off “Keep the partitions”.",
  "timestamp-unit": "Convert the timestamps, or turn off “Keep the timestamps”.",
  "beyond-retention": "Raise the retention in the topic's settings first, or turn off “Keep the timestamps”.",
  "delay-too-long": "Choose an earlier time in the header weir.deliver-at, or raise the retention in the topic's settings first.",
};
const REMEDIES: Readonly<Record<string, string>> = {
  ...ALLOWABLE,
  "key-placement": "Choose the partitioner of the topic's producers. A search for the key shows its partition.",
  "schema-mismatch": "Correct it, or turn on “Write raw bytes”.",
  "schema-unclear": "Choose a schema and its version, or turn on “Write raw bytes”.",
};
const PARTITIONERS = [
  ["", "As the topic's keys"],
  ["murmur2", "murmur2 (Java)"],
  ["crc32", "crc32 (librdkafka)"],
  ["fnv1a", "fnv1a (Sarama)"],
] as const;

/** The query parameters that override the refusals so far. */
export type Overrides = {
  readonly allow: string;
  readonly partitioner?: string;
  readonly schema?: false;
};

export function useRefusal() {
  const [shown, setShown] = useState<ApiError>();
  const [partitioner, setPartitioner] = useState<string>();
  const [isRaw, setRaw] = useState<boolean>();
  const allowed = useRef({ subject: "", codes: [] as string[] });
  const isAllowable = shown !== undefined && shown.code in ALLOWABLE;
  return {
    shown,
    /** Whether the next attempt overrides the shown refusal. Its button must say so. */
    isAllowable,
    /** These choices are undefined until a refusal has asked for them. */
    choices: { partitioner, setPartitioner, isRaw, setRaw },
    /** Returns whether the error is a refusal, which is then shown. */
    show(error: unknown): boolean {
      if (!(error instanceof ApiError) || !(error.code in REMEDIES)) return false;
      if (error.code === "key-placement") setPartitioner((name) => name ?? "");
      if (error.code.startsWith("schema-")) setRaw((isOn) => isOn ?? false);
      setShown(error);
      return true;
    },
    /** Begins an attempt. A refusal is overridden only for the same `subject`, so that a corrected record is checked again. */
    takeOverrides(subject = ""): Overrides {
      const codes = subject === allowed.current.subject ? [...allowed.current.codes, ...(isAllowable ? [shown.code] : [])] : [];
      allowed.current = { subject, codes };
      setShown(undefined);
      return { allow: codes.join(), ...(partitioner && { partitioner }), ...(isRaw && { schema: false }) };
    },
    reset(): void {
      allowed.current.codes = [];
      setShown(undefined);
    },
  };
}

export function RefusalNotice({ refusal: { shown, choices } }: { refusal: ReturnType<typeof useRefusal> }) {
  const { partitioner, setPartitioner, isRaw, setRaw } = choices;
  return (
    <>
      {shown && (
        <div role="alert">
          <Notice tone="warning" title="The broker has refused this">
            <UserText text={`${toSentence(shown.message.replace(/^record 1: | of record 1\b/, ""))} ${REMEDIES[shown.code]}`} />
          </Notice>
        </div>
      )}
      {partitioner !== undefined && (
        <Select<string> label="Partitioner" value={partitioner} onChange={setPartitioner} options={PARTITIONERS} />
      )}
      {isRaw !== undefined && (
        <Checkbox label="Write raw bytes" hint="The topic's schemas then encode nothing." value={isRaw} onChange={setRaw} />
      )}
    </>
  );
}
