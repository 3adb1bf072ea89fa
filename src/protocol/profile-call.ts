/** The call with which `weir cluster profile` takes a CPU profile of the broker that it is connected to. */
import { checked, ownCall } from "./own-tags.ts";

export const MAX_PROFILE_SECONDS = 60;

export interface ProfileRequest {
  readonly seconds: number;
}

export interface ProfileResponse {
  /** The interval between two samples. */
  readonly intervalMicros: number;
  /** The JSON text of a `.cpuprofile` file. It has no samples for the time in which no JavaScript ran. */
  readonly profile: string;
}

export const PROFILE_CALL = ownCall<ProfileRequest, ProfileResponse>(
  10_192,
  checked(({ seconds }) => ({ seconds: typeof seconds === "number" ? seconds : 0 })),
  // The response is the sampling interval on the first line, and then the profile. As JSON, the large profile text would be escaped again.
  {
    encode: ({ intervalMicros, profile }) => Buffer.from(`${intervalMicros}\n${profile}`),
    decode(data) {
      const text = Buffer.from(data).toString();
      const end = text.indexOf("\n");
      return { intervalMicros: Number(text.slice(0, end)), profile: text.slice(end + 1) };
    },
  },
);
