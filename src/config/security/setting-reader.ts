/** The settings of one listener, as the readers of its TLS, SASL and OAuth settings see them. */

/** Settings in force for one listener. */
export interface SettingReader {
  /** Its name, for errors. */
  readonly listener: string;
  /** Null: not set, and without a default. */
  find(key: string): string | null;
  isSet(key: string): boolean;
  /** Set for this listener alone. */
  isOwn(key: string): boolean;
  /** Read from a provider, and so not to be shown. */
  isIndirect(key: string): boolean;
  sourceOf(key: string): string;
}
