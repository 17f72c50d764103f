//! Released functions whose errors are text.

use super::{Rules, Store, read_keystore};

/// Reads a keystore in any format. Without `key_password`, the key is decrypted with the keystore's password.
pub fn read(bytes: &[u8], password: &str, key_password: Option<&str>) -> Result<Store, String> {
    read_keystore(bytes, password, key_password).map_err(|why| why.to_string())
}

impl Rules {
    /// Parses rules such as `RULE:^CN=(.*?),.*$/$1/L,DEFAULT`.
    pub fn parse(text: &str) -> Result<Rules, String> {
        text.parse::<Rules>().map_err(|why| why.to_string())
    }
}
