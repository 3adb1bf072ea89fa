//! One side of one Kerberos login, and two questions to libkrb5. Errors are the library's texts. All but `wrap` and `unwrap` may block.

use std::ffi::{CStr, CString};
use std::ptr::{self, null_mut};

use super::library::{Buffer, Handle, Library, Oid, OidSet, Store, StoreEntry, copy_text};

/// 1.2.840.113554.1.2.2 (RFC 1964). No other mechanism is accepted, SPNEGO neither.
const KERBEROS: Oid = Oid(9, b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02".as_ptr());
/// The library takes such a name as it is, and asks no DNS server about its host.
const PRINCIPAL_NAME: Oid = Oid(10, b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01".as_ptr());
/// Mutual authentication, sequence numbers and integrity, as RFC 4752 asks.
const CLIENT_FLAGS: u32 = 2 | 8 | 32;
const CONTINUE_NEEDED: u32 = 1;

pub struct Step {
    pub token: Vec<u8>,
    pub is_complete: bool,
    /// The client's principal, on the server's side. Any bytes.
    pub peer: Vec<u8>,
}

pub struct Context {
    library: &'static Library,
    credential: Handle,
    /// The server's name. Null on the server's side.
    target: Handle,
    context: Handle,
}

// SAFETY: MIT's handles may move between threads, if only one uses them at a time.
unsafe impl Send for Context {}

impl Context {
    /// A client's side if there is a `target`. `store` says where keys and tickets are, in the words of MIT's credential store.
    pub fn open(library: &'static Library, principal: Option<&str>, target: Option<&str>, store: &[CString]) -> Result<Context, String> {
        let mut this = Context { library, credential: null_mut(), target: null_mut(), context: null_mut() };
        this.target = this.import(target)?;
        let mut name = this.import(principal)?;
        let entries: Vec<_> = store.as_chunks().0.iter().map(|[key, value]| StoreEntry(key.as_ptr(), value.as_ptr())).collect();
        let store = Store(entries.len() as u32, entries.as_ptr());
        let (mechanism, usage, none) = (KERBEROS, if target.is_some() { 1 } else { 2 }, null_mut());
        let mechanisms = OidSet(1, &mechanism);
        // SAFETY: all that the arguments point to outlives the call. The results that get null are optional.
        let acquired = library.check(|minor| unsafe {
            (library.gss_acquire_cred_from)(minor, name, u32::MAX, &mechanisms, usage, &store, &mut this.credential, none, none)
        });
        // SAFETY: the name is ours or null.
        unsafe { (library.gss_release_name)(&mut 0, &mut name) };
        acquired.map(|_| this)
    }

    fn import(&self, principal: Option<&str>) -> Result<Handle, String> {
        let mut name = null_mut();
        if let Some(text) = principal.map(|principal| Buffer::of(principal.as_bytes())) {
            // SAFETY: the library copies the text.
            self.library.check(|minor| unsafe { (self.library.gss_import_name)(minor, &text, &PRINCIPAL_NAME, &mut name) })?;
        }
        Ok(name)
    }

    pub fn step(&mut self, token: &[u8]) -> Result<Step, String> {
        let Context { library, credential, target, ref mut context } = *self;
        let (input, mut output, mut peer, mut shown, none) = (Buffer::of(token), Buffer::EMPTY, null_mut(), Buffer::EMPTY, null_mut());
        // SAFETY: the handles are ours. The library checks `token`, which may hold anything. The arguments that get null are optional.
        let major = library.check(|minor| unsafe {
            if target.is_null() {
                (library.gss_accept_sec_context)(minor, context, credential, &input, none, &mut peer, none, &mut output, &mut 0, none, none)
            } else {
                let init = library.gss_init_sec_context;
                init(minor, credential, context, target, &KERBEROS, CLIENT_FLAGS, 0, none, &input, none, &mut output, &mut 0, none)
            }
        });
        if !peer.is_null() {
            // SAFETY: the library has just made this name. After a failure `shown` stays empty.
            unsafe {
                (library.gss_display_name)(&mut 0, peer, &mut shown, none);
                (library.gss_release_name)(&mut 0, &mut peer);
            }
        }
        let (token, peer) = (library.take(output), library.take(shown));
        Ok(Step { token, peer, is_complete: major? & CONTINUE_NEEDED == 0 })
    }

    /// Signs, and does not encrypt.
    pub fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, String> {
        let (library, input, mut output) = (self.library, Buffer::of(message), Buffer::EMPTY);
        // SAFETY: the library refuses a context that is null or not complete.
        let major = library.check(|minor| unsafe { (library.gss_wrap)(minor, self.context, 0, 0, &input, null_mut(), &mut output) });
        major.and(Ok(library.take(output)))
    }

    /// The library may change `token`.
    pub fn unwrap(&mut self, token: &mut [u8]) -> Result<Vec<u8>, String> {
        let (library, input, mut output, none) = (self.library, Buffer::of_mut(token), Buffer::EMPTY, null_mut());
        // SAFETY: as in `wrap`.
        let major = library.check(|minor| unsafe { (library.gss_unwrap)(minor, self.context, &input, &mut output, none, none) });
        major.and(Ok(library.take(output)))
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        // SAFETY: each handle is ours or null, which the library refuses or ignores.
        unsafe {
            (self.library.gss_delete_sec_context)(&mut 0, &mut self.context, null_mut());
            (self.library.gss_release_cred)(&mut 0, &mut self.credential);
            (self.library.gss_release_name)(&mut 0, &mut self.target);
        }
    }
}

/// Reads krb5.conf, and gives `work` a context of libkrb5.
fn with_krb5<T>(library: &Library, work: impl FnOnce(Handle) -> T) -> Result<T, String> {
    let mut krb5 = null_mut();
    // SAFETY: the context is freed once, after its use. `error_message` answers a text for any code.
    unsafe {
        let code = (library.krb5_init_context)(&mut krb5);
        if code != 0 {
            return Err(copy_text((library.error_message)(code.into())));
        }
        let result = work(krb5);
        (library.krb5_free_context)(krb5);
        Ok(result)
    }
}

/// The realm of `host` by `[domain_realm]`, or without a host the default realm. Empty: krb5.conf names none.
pub fn find_realm(library: &Library, host: Option<&CStr>) -> Result<String, String> {
    // SAFETY: after a success the results are valid, and a list has at least its final null. The functions that free them take null.
    with_krb5(library, |krb5| unsafe {
        let (mut realm, mut realms) = (null_mut(), null_mut());
        let found = match host {
            None if (library.krb5_get_default_realm)(krb5, &mut realm) == 0 => realm.cast_const(),
            Some(host) if (library.krb5_get_host_realm)(krb5, host.as_ptr(), &mut realms) == 0 => (*realms).cast_const(),
            _ => ptr::null(),
        };
        let text = copy_text(found);
        (library.krb5_free_default_realm)(krb5, realm);
        (library.krb5_free_host_realm)(krb5, realms);
        text
    })
}

pub fn destroy_cache(library: &Library, name: &CStr) -> Result<(), String> {
    // SAFETY: `krb5_cc_destroy` frees the handle that `krb5_cc_resolve` has made.
    with_krb5(library, |krb5| unsafe {
        let mut cache = null_mut();
        if (library.krb5_cc_resolve)(krb5, name.as_ptr(), &mut cache) == 0 {
            (library.krb5_cc_destroy)(krb5, cache);
        }
    })
}
