//! PEM parser. Line breaks are ignored, because values in properties files lose them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::{KeyEntry, Password, pkcs12};
use crate::error::TlsError;

struct Block {
    label: String,
    body: String,
}

impl Block {
    fn decode(&self) -> Result<Vec<u8>, TlsError> {
        // A value from an environment variable may contain literal `\n` sequences instead of line breaks.
        let base64: String = self.body.replace("\\n", "").split_whitespace().collect();
        STANDARD.decode(base64).map_err(|_| TlsError::new("a PEM block is not valid base64; copy it again"))
    }
}

fn blocks(bytes: &[u8]) -> Result<Vec<Block>, TlsError> {
    let text = String::from_utf8_lossy(bytes);
    let block = |text: &str| {
        let (label, rest) = text.split_once("-----")?;
        let (body, _) = rest.split_once("-----END")?;
        Some(Block { label: label.split_whitespace().collect::<Vec<_>>().join(" "), body: body.to_owned() })
    };
    match text.split("-----BEGIN").skip(1).map(block).collect::<Option<Vec<_>>>() {
        None => Err(TlsError::new(
            "a PEM block has no END line; copy it again (in a properties file, each of its lines ends with \\)",
        )),
        Some(blocks) if blocks.is_empty() => {
            Err(TlsError::new("this is neither PEM, PKCS#12 nor JKS; give a store that keytool or openssl made"))
        }
        Some(blocks) => Ok(blocks),
    }
}

pub(super) fn certificates(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let is_certificate = |block: &&Block| matches!(block.label.as_str(), "CERTIFICATE" | "X509 CERTIFICATE");
    blocks(bytes)?.iter().filter(is_certificate).map(|block| Ok(block.decode()?.into())).collect()
}

pub(super) fn keys(bytes: &[u8], password: Password<'_>) -> Result<Vec<KeyEntry>, TlsError> {
    let mut keys = Vec::new();
    for block in blocks(bytes)?.iter().filter(|block| block.label.ends_with("PRIVATE KEY")) {
        let key = match block.label.as_str() {
            _ if block.body.contains("Proc-Type:") => return Err(pkcs12::outdated_key()),
            "ENCRYPTED PRIVATE KEY" => pkcs12::decrypt_key(&block.decode()?, password)?,
            "RSA PRIVATE KEY" => PrivateKeyDer::Pkcs1(block.decode()?.into()),
            "EC PRIVATE KEY" => PrivateKeyDer::Sec1(block.decode()?.into()),
            _ => PrivateKeyDer::Pkcs8(block.decode()?.into()),
        };
        keys.push(KeyEntry { key, certificates: certificates(bytes)? });
    }
    Ok(keys)
}
