//! Kerberos, by the GSS-API (RFC 2744) of the system's MIT library.
//!
//! The library is loaded at its first use. So a build needs no headers, and the process starts where the library is missing.
//! Every function here may read files or wait for a KDC: call none of them on a shard's core.

mod compat;

pub use compat::{accept, check_keytab, default_realm};

use std::ffi::{CStr, CString, NulError, c_char, c_int, c_void};
use std::ptr::{null, null_mut};
use std::sync::LazyLock;
use std::{env, fs};

use thiserror::Error;

use crate::base::gss;

const LIBRARY: &CStr = c"libgssapi_krb5.so.2";

/// 1.2.840.113554.1.2.2, the only mechanism in use. The library's others, such as SPNEGO, get no credentials.
const KERBEROS: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02");
/// The type of names such as `kafka/host@REALM`.
const PRINCIPAL: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01");
/// The type of names such as `kafka@host`.
const SERVICE_AT_HOST: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04");

const COMPLETE: u32 = 0;
const CONTINUE_NEEDED: u32 = 1;
const INDEFINITE: u32 = u32::MAX;
const INITIATE: c_int = 1;
const ACCEPT: c_int = 2;
const MAJOR_STATUS: c_int = 1;
const MINOR_STATUS: c_int = 2;
const MUTUAL_FLAG: u32 = 2;
const SEQUENCE_FLAG: u32 = 8;
const INTEGRITY_FLAG: u32 = 32;
const ANONYMOUS_FLAG: u32 = 64;

/// The reasons why a call of the library fails.
#[doc(hidden)]
#[derive(Clone, Debug, Error)]
pub enum GssError {
    /// The library or one of its functions is missing. `message` is from `dlerror`.
    #[error(
        "cannot load MIT Kerberos ({message}): install libgssapi-krb5-2 or krb5-libs, and use a binary that is not static"
    )]
    NotLoaded { message: String },
    /// A function has failed. `message` is the library's text for the status.
    #[error("{message}")]
    Status { message: String },
    /// The name of a keytab or a ticket cache contains a zero byte.
    #[error(transparent)]
    InvalidName(#[from] NulError),
    #[error("the token has no ticket")]
    NoTicket,
    #[error("the ticket is anonymous")]
    AnonymousTicket,
    #[error("a principal is not UTF-8")]
    PrincipalNotUtf8,
}

/// A client whose ticket is valid.
pub struct Client {
    pub context: Context,
    /// Its principal, such as `alice@EXAMPLE.ORG`.
    pub name: String,
    /// The proof of the server's identity. Empty if the client has not asked for it.
    pub reply: Vec<u8>,
}

/// Names the library's configuration, unless `KRB5_CONFIG` does. The library reads only that variable, so this does nothing
/// once the process has a second thread.
#[doc(hidden)]
pub fn set_default_configuration(path: &str) {
    const VARIABLE: &str = "KRB5_CONFIG";
    let is_alone = fs::read_dir("/proc/self/task").is_ok_and(|threads| threads.count() == 1);
    if is_alone && env::var_os(VARIABLE).is_none() {
        // SAFETY: no other thread exists that could read the environment, and only this one could start one.
        unsafe { env::set_var(VARIABLE, path) };
    }
}

/// Checks that the library can be loaded, and that the keytab has a key of this principal.
#[doc(hidden)]
pub fn verify_keytab(principal: &str, keytab: &str) -> Result<(), GssError> {
    credential(library()?, principal, ACCEPT, &[(c"keytab", keytab)]).map(drop)
}

/// Verifies a client's ticket for this principal. The library's replay cache refuses a token that it has seen before.
///
/// The keytab is read each time, so new keys need no restart.
#[doc(hidden)]
pub fn accept_ticket(principal: &str, keytab: &str, token: &[u8]) -> Result<Client, GssError> {
    let gss = library()?;
    let own = credential(gss, principal, ACCEPT, &[(c"keytab", keytab)])?;
    let (mut context, mut name) = (Context::new(gss), Object::new(gss.release_name));
    let (mut token, mut reply, mut flags) = (token.to_vec(), Output::new(gss), 0);
    // SAFETY: the pointers lead to live values of the declared types, or are null where RFC 2744 allows that.
    let status = gss.call(|minor| unsafe {
        (gss.accept_sec_context)(
            minor,
            &mut context.handle,
            own.handle,
            &Buffer::of(&mut token),
            null(),
            &mut name.handle,
            null_mut(),
            &mut reply.buffer,
            &mut flags,
            null_mut(),
            null_mut(),
        )
    })?;
    if status != COMPLETE {
        return Err(GssError::NoTicket);
    }
    if flags & ANONYMOUS_FLAG != 0 {
        return Err(GssError::AnonymousTicket);
    }
    Ok(Client {
        context,
        name: display(gss, &name)?,
        reply: reply.to_vec(),
    })
}

/// The default realm of the system's Kerberos configuration.
#[doc(hidden)]
pub fn configured_realm() -> Result<String, GssError> {
    let gss = library()?;
    let short = import(gss, "any", &PRINCIPAL)?;
    let mut whole = Object::new(gss.release_name);
    // SAFETY: `short` is a name, and the other pointers lead to live values.
    gss.call(|minor| unsafe {
        (gss.canonicalize_name)(minor, short.handle, &KERBEROS, &mut whole.handle)
    })?;
    let whole = display(gss, &whole)?;
    Ok(whole.strip_prefix("any@").unwrap_or_default().to_owned())
}

/// The client's side of a context.
pub struct Initiator {
    pub context: Context,
    own: Object,
    server: Object,
}

impl Initiator {
    /// Prepares a login at `service@host`. The library gets tickets with the keytab, keeps them in the memory of the
    /// process, and replaces them before they expire. Instead of a keytab, a command may name a cache of tickets.
    #[doc(hidden)]
    pub fn for_server(principal: &str, keytab: &str, server: &str) -> Result<Initiator, GssError> {
        let gss = library()?;
        let tickets = format!("MEMORY:{principal}");
        let store = match keytab.strip_prefix(gss::TICKETS) {
            None => vec![(c"client_keytab", keytab), (c"ccache", &tickets)],
            Some("") => Vec::new(),
            Some(cache) => vec![(c"ccache", cache)],
        };
        Ok(Initiator {
            context: Context::new(gss),
            own: credential(gss, principal, INITIATE, &store)?,
            server: import(gss, server, &SERVICE_AT_HOST)?,
        })
    }

    /// Takes the server's token, which is empty at first. Returns the next one, and true once the server has proven its
    /// identity.
    fn next_token(&mut self, token: &[u8]) -> Result<(Vec<u8>, bool), GssError> {
        let gss = self.context.gss;
        let (mut token, mut next) = (token.to_vec(), Output::new(gss));
        // SAFETY: the pointers lead to live values of the declared types, or are null where RFC 2744 allows that.
        let status = gss.call(|minor| unsafe {
            (gss.init_sec_context)(
                minor,
                self.own.handle,
                &mut self.context.handle,
                self.server.handle,
                &KERBEROS,
                MUTUAL_FLAG | SEQUENCE_FLAG | INTEGRITY_FLAG,
                0,
                null(),
                &Buffer::of(&mut token),
                null_mut(),
                &mut next.buffer,
                null_mut(),
                null_mut(),
            )
        })?;
        Ok((next.to_vec(), status == COMPLETE))
    }
}

/// The keys that a client and a server share.
pub struct Context {
    gss: &'static Library,
    handle: Handle,
}

// SAFETY: the library's objects belong to no thread, and `&mut self` lets only one thread use this one at a time.
unsafe impl Send for Context {}

impl Context {
    fn new(gss: &'static Library) -> Context {
        let handle = null_mut();
        Context { gss, handle }
    }

    /// Signs a message.
    fn sign(&mut self, message: &[u8]) -> Result<Vec<u8>, GssError> {
        let (mut message, mut signed) = (message.to_vec(), Output::new(self.gss));
        let (input, output) = (Buffer::of(&mut message), &raw mut signed.buffer);
        // SAFETY: both buffers are live. The library refuses a null context.
        self.gss.call(|minor| unsafe {
            (self.gss.wrap)(minor, self.handle, 0, 0, &input, null_mut(), output)
        })?;
        Ok(signed.to_vec())
    }

    /// Verifies a message of the other side, and returns its content.
    fn verify(&mut self, signed: &[u8]) -> Result<Vec<u8>, GssError> {
        let (mut signed, mut message) = (signed.to_vec(), Output::new(self.gss));
        let (input, output) = (Buffer::of(&mut signed), &raw mut message.buffer);
        // SAFETY: both buffers are live. The library refuses a null context.
        self.gss.call(|minor| unsafe {
            (self.gss.unwrap)(minor, self.handle, &input, output, null_mut(), null_mut())
        })?;
        Ok(message.to_vec())
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        if !self.handle.is_null() {
            // SAFETY: the library has created the context, and nothing else refers to it.
            unsafe { (self.gss.delete_sec_context)(&mut 0, &mut self.handle, null_mut()) };
        }
    }
}

/// The keys or tickets of a principal. `store` says where they are. Without a principal, it is that of the tickets.
fn credential(
    gss: &'static Library,
    principal: &str,
    usage: c_int,
    store: &[(&CStr, &str)],
) -> Result<Object, GssError> {
    let name = match principal {
        "" if usage == INITIATE => Object::new(gss.release_name),
        _ => import(gss, principal, &PRINCIPAL)?,
    };
    let values = store.iter().map(|(_, value)| CString::new(*value));
    let values: Vec<CString> = values.collect::<Result<_, _>>()?;
    let pairs = store.iter().zip(&values);
    let pairs: Vec<_> = pairs
        .map(|(it, value)| [it.0.as_ptr(), value.as_ptr()])
        .collect();
    let store = Store {
        count: pairs.len() as u32,
        elements: pairs.as_ptr(),
    };
    let kerberos = KERBEROS;
    let mechanisms = OidSet {
        count: 1,
        elements: &kerberos,
    };
    let mut own = Object::new(gss.release_cred);
    // SAFETY: the sets and their elements live until the call returns, and the library copies what it keeps.
    gss.call(|minor| unsafe {
        (gss.acquire_cred_from)(
            minor,
            name.handle,
            INDEFINITE,
            &mechanisms,
            usage,
            &store,
            &mut own.handle,
            null_mut(),
            null_mut(),
        )
    })?;
    Ok(own)
}

fn import(gss: &Library, text: &str, kind: &Oid) -> Result<Object, GssError> {
    let (mut text, mut name) = (text.as_bytes().to_vec(), Object::new(gss.release_name));
    let text = Buffer::of(&mut text);
    // SAFETY: the pointers lead to live values, and the library copies the text and its type.
    gss.call(|minor| unsafe { (gss.import_name)(minor, &text, kind, &mut name.handle) })?;
    Ok(name)
}

fn display(gss: &Library, name: &Object) -> Result<String, GssError> {
    let mut text = Output::new(gss);
    // SAFETY: `name` is a name, and the buffer is live.
    gss.call(|minor| unsafe {
        (gss.display_name)(minor, name.handle, &mut text.buffer, null_mut())
    })?;
    String::from_utf8(text.to_vec()).map_err(|_| GssError::PrincipalNotUtf8)
}

/// A name or a credential. Null until the library has created it.
struct Object {
    handle: Handle,
    release: Release,
}

// SAFETY: the library's objects belong to no thread, and this one has one owner.
unsafe impl Send for Object {}

impl Object {
    fn new(release: Release) -> Object {
        let handle = null_mut();
        Object { handle, release }
    }
}

impl Drop for Object {
    fn drop(&mut self) {
        if !self.handle.is_null() {
            // SAFETY: `release` is the function for objects of this type, and nothing else refers to this one.
            unsafe { (self.release)(&mut 0, &mut self.handle) };
        }
    }
}

/// Bytes that the library has allocated.
struct Output<'a> {
    gss: &'a Library,
    buffer: Buffer,
}

impl Output<'_> {
    fn new(gss: &Library) -> Output<'_> {
        let (length, value) = (0, null_mut());
        let buffer = Buffer { length, value };
        Output { gss, buffer }
    }

    fn to_vec(&self) -> Vec<u8> {
        if self.buffer.value.is_null() {
            return Vec::new();
        }
        // SAFETY: the library has written so many bytes there, and frees them only in `drop`.
        unsafe { std::slice::from_raw_parts(self.buffer.value, self.buffer.length) }.to_vec()
    }
}

impl Drop for Output<'_> {
    fn drop(&mut self) {
        // SAFETY: the buffer is empty, or the library has allocated it.
        unsafe { (self.gss.release_buffer)(&mut 0, &mut self.buffer) };
    }
}

type Handle = *mut c_void;

/// Frees an object.
///
/// # Safety
/// The handle must be of the function's type, and nothing may use it afterwards.
type Release = unsafe extern "C" fn(*mut u32, *mut Handle) -> u32;

/// `gss_buffer_desc`.
#[repr(C)]
struct Buffer {
    length: usize,
    value: *mut u8,
}

impl Buffer {
    /// The bytes are mutable, because the library decodes some tokens in place.
    fn of(bytes: &mut [u8]) -> Buffer {
        Buffer {
            length: bytes.len(),
            value: bytes.as_mut_ptr(),
        }
    }
}

/// `gss_OID_desc`.
#[repr(C)]
struct Oid {
    length: u32,
    elements: *const u8,
}

impl Oid {
    const fn new(der: &'static [u8]) -> Oid {
        Oid {
            length: der.len() as u32,
            elements: der.as_ptr(),
        }
    }
}

/// `gss_OID_set_desc`.
#[repr(C)]
struct OidSet {
    count: usize,
    elements: *const Oid,
}

/// `gss_key_value_set_desc`.
#[repr(C)]
struct Store {
    count: u32,
    elements: *const [*const c_char; 2],
}

/// Declares the library's functions by their names without `gss_`. Each takes a place for the minor status first, and returns
/// the major status.
macro_rules! functions {
    ($($name:ident($($argument:ty),*);)*) => {
        /// The loaded functions.
        ///
        /// # Safety
        /// Each pointer in a call must be what RFC 2744 asks for.
        struct Library {
            $($name: unsafe extern "C" fn(*mut u32, $($argument),*) -> u32,)*
        }

        fn load() -> Result<Library, GssError> {
            // SAFETY: the name ends with a zero. The library is never closed, so its functions stay valid.
            let file = found(unsafe { libc::dlopen(LIBRARY.as_ptr(), libc::RTLD_NOW) })?;
            Ok(Library {
                $($name: {
                    type Function = unsafe extern "C" fn(*mut u32, $($argument),*) -> u32;
                    let name = concat!("gss_", stringify!($name), "\0");
                    // SAFETY: the name ends with a zero, and the function has this type in gssapi.h or gssapi_ext.h.
                    unsafe {
                        let address = found(libc::dlsym(file, name.as_ptr().cast()))?;
                        std::mem::transmute::<Handle, Function>(address)
                    }
                },)*
            })
        }
    };
}

functions! {
    import_name(*const Buffer, *const Oid, *mut Handle);
    canonicalize_name(Handle, *const Oid, *mut Handle);
    display_name(Handle, *mut Buffer, *mut *const Oid);
    release_name(*mut Handle);
    acquire_cred_from(Handle, u32, *const OidSet, c_int, *const Store, *mut Handle, *mut *mut OidSet, *mut u32);
    release_cred(*mut Handle);
    accept_sec_context(
        *mut Handle, Handle, *const Buffer, *const c_void, *mut Handle, *mut *const Oid, *mut Buffer, *mut u32, *mut u32,
        *mut Handle
    );
    init_sec_context(
        Handle, *mut Handle, Handle, *const Oid, u32, u32, *const c_void, *const Buffer, *mut *const Oid, *mut Buffer,
        *mut u32, *mut u32
    );
    delete_sec_context(*mut Handle, *mut Buffer);
    wrap(Handle, c_int, u32, *const Buffer, *mut c_int, *mut Buffer);
    unwrap(Handle, *const Buffer, *mut Buffer, *mut c_int, *mut u32);
    release_buffer(*mut Buffer);
    display_status(u32, c_int, *const Oid, *mut u32, *mut Buffer);
}

fn library() -> Result<&'static Library, GssError> {
    static LOADED: LazyLock<Result<Library, GssError>> = LazyLock::new(load);
    LOADED.as_ref().map_err(GssError::clone)
}

/// The result of dlopen or dlsym, or the reason why it is null.
fn found(address: Handle) -> Result<Handle, GssError> {
    if !address.is_null() {
        return Ok(address);
    }
    // SAFETY: dlerror returns null, or a text that stays valid until this thread's next call of the loader.
    let why = unsafe {
        let why = libc::dlerror();
        (!why.is_null()).then(|| CStr::from_ptr(why).to_string_lossy().into_owned())
    };
    let message = why.unwrap_or_default();
    Err(GssError::NotLoaded { message })
}

impl Library {
    /// Calls a function with a place for its minor status. Returns its major status, or the library's text for an error. A
    /// token that is repeated or out of order is an error, too.
    fn call(&self, function: impl FnOnce(*mut u32) -> u32) -> Result<u32, GssError> {
        let mut minor = 0;
        let major = function(&raw mut minor);
        if [COMPLETE, CONTINUE_NEEDED].contains(&major) {
            return Ok(major);
        }
        let (general, exact) = (
            self.text(major, MAJOR_STATUS),
            self.text(minor, MINOR_STATUS),
        );
        // Some errors have a minor status that stands for 0.
        let says_more = minor != 0 && !["", "Success", "Unknown error"].contains(&&*exact);
        let message = if says_more { exact } else { general };
        Err(GssError::Status { message })
    }

    fn text(&self, status: u32, kind: c_int) -> String {
        let mut text = Output::new(self);
        // SAFETY: the pointers lead to live values. Null stands for the mechanism that has returned the status.
        unsafe { (self.display_status)(&mut 0, status, kind, null(), &mut 0, &mut text.buffer) };
        String::from_utf8_lossy(&text.to_vec()).into_owned()
    }
}
