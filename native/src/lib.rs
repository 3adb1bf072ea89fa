//! Weir's native addon: device IO and the inner loops over bytes. `native/README.md` lists its modules.

mod background;
pub mod bindings;
pub mod block_unpack;
mod checksum;
mod codecs;
mod device;
#[cfg(test)]
mod frame_tests;
pub mod gssapi;
mod key_table;
mod lz4_block;
mod lz4_frame;
mod lz4_high;
pub mod record_bindings;
mod records;
mod ring;
pub mod span_copy;
pub mod zstd_blocks;
pub mod zstd_stream;

/// A bug must not leave a job without its completion, so a panic on any thread ends the process.
#[cfg(not(test))]
#[napi_derive::module_init]
fn abort_at_panic() {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print(panic);
        std::process::abort();
    }));
}
