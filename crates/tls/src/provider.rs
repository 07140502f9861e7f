use rustls::crypto::CryptoProvider;

/// All cryptography of TLS comes from ring. rustls marks this provider as deprecated because it has
/// no post-quantum key exchange; clients that offer one fall back to X25519.
#[allow(deprecated)]
pub(crate) fn ring_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}
