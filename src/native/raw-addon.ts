/** The Rust addon's raw exports (native/src/bindings.rs). Other modules use `addon.ts`. */
import type { GssContext } from "../base/gssapi.ts";
import type { UnpackedBlock } from "../base/jobs.ts";
import type { Addon, NativeDevice, OpenDeviceOptions } from "./addon.ts";

export interface RawAddon extends Omit<Addon, "version" | "crc32c" | "crc64Nvme" | "openDevice"> {
  version(): string;
  /** Returns the addresses of the functions that are called through bun:ffi. The only one is crc32c_at (native/src/checksum.rs). */
  functionAddresses(): number[];
  crc64Nvme(bytes: Uint8Array, seed: string): string;
  openDevice(options: OpenDeviceOptions, ring: () => void): RawDevice;
  unpackBlockNow(stored: Uint8Array, isZstd: boolean, target: Uint8Array): UnpackedBlock;
  /** Sets the environment variable KRB5_CONFIG for the MIT Kerberos library. */
  setKerberosConfig(path: string): void;
  /** Returns the realm of a host, or else the default realm. Returns "" if none is configured. */
  findKerberosRealm(host: string | undefined): Promise<string>;
  destroyTicketCache(name: string): Promise<void>;
  readonly RawGssContext: new () => RawGssContext;
}

/** A Kerberos (GSSAPI) security context in the Rust addon. Its errors have the message text of the MIT Kerberos library. */
export interface RawGssContext extends GssContext {
  /**
   * Opens the Kerberos context. It acts as a client of the service `target` if that is given, and otherwise as a server. `store` has
   * alternating keys and values for MIT Kerberos' credential store.
   */
  open(principal: string | undefined, target: string | undefined, store: string[]): Promise<void>;
}

export interface RawDevice extends Pick<NativeDevice, "kind" | "capacityBytes" | "strategy" | "logicalBlockBytes"> {
  /**
   * An eventfd that becomes readable when Linux AIO writes have completed. The callback that was passed to `openDevice` is not called for
   * those. It is null if that callback reports all completions.
   */
  readonly eventDescriptor?: number | null;
  /** Queues a write. `bytes` must stay alive and unchanged until the completion of `token` is taken. If it throws, nothing was queued. */
  submitWrite(token: number, bytes: Uint8Array, deviceOffset: number): void;
  submitRead(token: number, deviceOffset: number, lengthBytes: number): void;
  submitFlush(token: number): void;
  /** Returns all completions since the last call. */
  takeCompletions(): RawCompletion[];
  /**
   * Stops using Linux AIO, so that native threads do all later writes. It blocks until the AIO writes in flight are done. `reason` then
   * appears in `strategy`.
   */
  stopAio(reason: string): void;
  /** Closes the device. It blocks until all reads and writes in flight are done. */
  close(): void;
}

export interface RawCompletion {
  readonly token: number;
  /** The error code of a failed I/O request. It is absent on success. */
  readonly code?: string | null;
  readonly message?: string | null;
  /** The bytes that a read returned. */
  readonly bytes?: Uint8Array | null;
}
