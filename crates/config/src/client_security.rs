use std::sync::Arc;

use raftsman_net::{ClientTls, Redaction, Security, TlsSettings};

use crate::input::JavaOptions;
use crate::listeners::client_credentials;

/// Reads a client's TLS and SASL settings. `property` is called only for keys that have an effect. Blocks while
/// keystores are read. `label` names the client in the log.
///
/// # Errors
/// A setting is missing or unsupported. The message quotes no secret, and `redaction` also applies to later SASL
/// errors.
pub fn client_security(
    label: &str,
    property: &dyn Fn(&str) -> Option<String>,
    redaction: &Redaction,
) -> Result<Security, String> {
    read(label, property, redaction).map_err(|why| redaction.apply(&why))
}

fn read(label: &str, property: &dyn Fn(&str) -> Option<String>, redaction: &Redaction) -> Result<Security, String> {
    let (has_tls, has_sasl) = match property("security.protocol").map(|name| name.to_ascii_uppercase()).as_deref() {
        None | Some("PLAINTEXT") => (false, false),
        Some("SSL") => (true, false),
        Some("SASL_PLAINTEXT") => (false, true),
        Some("SASL_SSL") => (true, true),
        Some(other) => {
            let allowed = "PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL";
            return Err(format!("security.protocol={other} is not allowed: expected {allowed}"));
        }
    };
    let tls = has_tls.then(|| {
        let java = JavaOptions::of_process();
        let settings = TlsSettings::read(|key| property(key).or_else(|| java.get(key).map(str::to_owned)));
        settings.and_then(|settings| ClientTls::new(label, settings)).map(Arc::new).map_err(|error| error.to_string())
    });
    Ok(Security::new(tls.transpose()?, has_sasl.then(|| client_credentials(property, redaction)).transpose()?))
}
