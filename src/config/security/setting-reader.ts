/** The interface through which a listener's TLS, SASL and OAuth settings are read. */

/** Reads the settings that apply to one listener. */
export interface SettingReader {
  /** The listener's name, for error messages. */
  readonly listener: string;
  /** Returns null if the key is not set and has no default. */
  find(key: string): string | null;
  isSet(key: string): boolean;
  /** Returns whether the key is set specifically for this listener. */
  isOwn(key: string): boolean;
  /** Returns whether the value came from a config provider or a file of secrets, and so must not be shown. */
  isIndirect(key: string): boolean;
  sourceOf(key: string): string;
}
