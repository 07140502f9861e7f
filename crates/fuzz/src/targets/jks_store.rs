//! A keystore or truststore in Java's format.

use raftsman_tls::count_jks_entries;

use crate::memory::bounded;

pub(super) fn run(data: &[u8]) {
    // An entry of a few bytes takes a list of its own.
    let (trusted, keys) = bounded(data.len() * 4, 4 << 10, || count_jks_entries(data, "key-secret"));
    assert!(trusted.is_ok() || keys.is_err(), "keys come only from a file that is whole");
    if let Ok(count) = trusted {
        assert!(count * 18 < data.len(), "each certificate has an entry in the file");
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    vec![
        include_bytes!("../../../tls/tests/stores/keytool.jks").to_vec(),
        include_bytes!("../../../tls/tests/stores/aliases.jks").to_vec(),
        include_bytes!("../../../tls/tests/stores/trust.jks").to_vec(),
    ]
}
