//! Protects the console against cross-site request forgery (CSRF) and DNS rebinding.
//!
//! - A name that resolves to this machine may belong to another site (DNS rebinding). So `Host`
//!   must be an address, or a name that is known to be ours.
//! - Requests for data need [`HEADER`]. Browsers do not let other sites send it, and neither do
//!   programs that can only be made to open an address.
//! - `Origin` must be this site, if present.

use std::collections::BTreeSet;

use axum::http::header::{HOST, HeaderMap, HeaderName, HeaderValue, ORIGIN};
use raftsman_http::browsers::is_advertised;
use raftsman_http::url::{host_name, is_local};
use raftsman_metadata::MetadataImage;

/// The page sends this header, with any value, with every request for data.
pub(super) const HEADER: &str = "x-raftsman-console";
/// Set by browsers, and not by scripts: whether the request comes from a page of the same site.
const FETCH_SITE: &str = "sec-fetch-site";

/// Headers of every response: only the page's own files are loaded and run, and no other site can
/// embed them.
pub(super) fn response_headers() -> [(HeaderName, HeaderValue); 5] {
    let policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                  base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; \
                  trusted-types 'none'";
    [
        ("content-security-policy", policy),
        ("x-content-type-options", "nosniff"),
        ("referrer-policy", "no-referrer"),
        ("cross-origin-resource-policy", "same-origin"),
        ("cross-origin-opener-policy", "same-origin"),
    ]
    .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)))
}

/// The names under which the console may be opened, besides addresses and `localhost`.
#[derive(Debug, Clone, Default)]
pub(super) struct Guard {
    names: BTreeSet<String>,
}

impl Guard {
    pub fn new<'a>(names: impl IntoIterator<Item = &'a str>) -> Guard {
        Guard { names: names.into_iter().map(str::to_ascii_lowercase).filter(|name| !name.is_empty()).collect() }
    }

    /// Why a request is rejected, or `None` if it may be served.
    pub fn rejection(&self, headers: &HeaderMap, is_for_data: bool, image: &MetadataImage) -> Option<String> {
        let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        let Some(host) = text(HOST.as_str()) else { return Some("the request has no Host header".to_owned()) };
        let name = host_name(host);
        if !self.is_ours(&name, image) {
            return Some(format!(
                "the console does not know the name {name:?}: open it by its address, or add the name to \
                 console.host.names in server.properties and restart the node"
            ));
        }
        let from_same_site = text(FETCH_SITE) == Some("same-origin");
        let is_foreign = |origin: &str| origin.split_once("://").is_none_or(|(_, site)| site != host);
        // A proxy may have changed the host, so the browser's `Sec-Fetch-Site` takes precedence.
        if text(ORIGIN.as_str()).is_some_and(is_foreign) && !from_same_site {
            return Some("cross-site requests are not allowed".to_owned());
        }
        (is_for_data && text(HEADER).is_none()).then(|| format!("requests for data need the header {HEADER}"))
    }

    fn is_ours(&self, name: &str, image: &MetadataImage) -> bool {
        is_local(name) || self.names.contains(name) || is_advertised(image, name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rejection(headers: &[(&str, &str)], is_for_data: bool) -> Option<String> {
        let headers = headers
            .iter()
            .map(|(name, value)| (HeaderName::try_from(*name).unwrap(), HeaderValue::from_str(value).unwrap()));
        Guard::new(["console.example.com", "kafka1"]).rejection(
            &headers.collect(),
            is_for_data,
            &MetadataImage::default(),
        )
    }

    #[test]
    fn addresses_and_known_names_get_responses() {
        for host in [
            "127.0.0.1:7092",
            "[::1]:7092",
            "10.0.0.5",
            "localhost:7092",
            "Kafka1:7092",
            "console.example.com",
            "localhost.",
        ] {
            assert_eq!(rejection(&[("host", host)], false), None, "{host}");
        }
    }

    #[test]
    fn names_that_other_sites_could_have_are_rejected() {
        for host in ["evil.example:7092", "127.0.0.1.evil.example", "localhost.evil.example", ""] {
            assert!(rejection(&[("host", host), (HEADER, "1")], true).is_some(), "{host}");
        }
        assert!(rejection(&[], false).is_some());
    }

    #[test]
    fn data_needs_the_header_and_the_same_site() {
        let host = ("host", "localhost:7092");
        assert!(rejection(&[host], true).is_some());
        assert_eq!(rejection(&[host, (HEADER, "1")], true), None);
        assert_eq!(rejection(&[host, (HEADER, "1"), ("origin", "http://localhost:7092")], true), None);
        for origin in ["http://evil.example", "http://localhost:8080", "null"] {
            assert!(rejection(&[host, (HEADER, "1"), ("origin", origin)], true).is_some(), "{origin}");
        }
        let behind_a_proxy = [host, (HEADER, "1"), ("origin", "https://console"), ("sec-fetch-site", "same-origin")];
        assert_eq!(rejection(&behind_a_proxy, true), None);
    }
}
