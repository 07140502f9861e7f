//! Keeps the pages of other sites from using a listener through the browser of somebody who reaches it: cross-site
//! request forgery (CSRF) and DNS rebinding. Programs are not affected, whatever host name they use.
//!
//! Browsers send `Origin` with all but GET, and `Sec-Fetch-*` only over HTTPS and to their own machine. A GET over HTTP
//! is recognized by `Accept-Language`, which a page can change but not remove.

use axum::http::{HeaderMap, Method};
use raftsman_metadata::MetadataImage;

use crate::url::{host_name, is_local};

const CROSS_SITE: &str = "cross-site requests are not allowed";
const FOREIGN_HOST: &str = "a web page may have sent this request under a name of its own (DNS rebinding): use this \
                            listener's address or advertised name, or leave out Accept-Language";

/// Why a request is rejected, or `None` if it may be served. `is_authenticated` says whether the request needs
/// credentials, which a page cannot have for a name of its own. `is_own` recognizes the listener's host names.
pub fn rejection(
    method: &Method,
    headers: &HeaderMap,
    is_authenticated: bool,
    is_own: impl FnOnce(&str) -> bool,
) -> Option<&'static str> {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default().trim());
    let (host, origin) = (text("host").unwrap_or_default(), text("origin"));
    let is_from_browser = match (text("sec-fetch-site"), text("sec-fetch-mode")) {
        // A reverse proxy may have changed the host, so this header takes precedence over `Origin`.
        (Some("same-origin"), _) => true,
        // A person has typed the address or followed a link, and no page can read the response.
        (Some("none"), _) | (Some(_), Some("navigate")) if method == Method::GET => false,
        (Some(_), _) => return Some(CROSS_SITE),
        (None, _) if origin.is_some_and(|it| it.split_once("://").is_none_or(|(_, site)| site != host)) => {
            return Some(CROSS_SITE);
        }
        // Node.js sends `Sec-Fetch-Mode` alone. No browser does that, and no page can add the header.
        (None, mode) => origin.is_some() || (mode.is_none() && headers.contains_key("accept-language")),
    };
    if !is_from_browser || is_authenticated {
        return None;
    }
    let name = host_name(host);
    (!is_local(&name) && !is_own(&name)).then_some(FOREIGN_HOST)
}

/// Whether a broker of the cluster advertises this host name.
pub fn is_advertised(image: &MetadataImage, name: &str) -> bool {
    let mut listeners = image.brokers.values().flat_map(|broker| &broker.listeners);
    listeners.any(|listener| listener.host.eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_sites_are_rejected_and_programs_and_people_are_not() {
        let (foreign, language) = ("other.example:8081", "accept-language: en");
        let (same_site, cross_site) = ("sec-fetch-site: same-origin", "sec-fetch-site: cross-site");
        let link = "sec-fetch-mode: navigate";
        // Whether it is rejected without authentication, and with it.
        for (method, host, lines, expected) in [
            (Method::GET, foreign, &[language][..], [true, false]),
            (Method::GET, foreign, &["accept-language: "], [true, false]),
            (Method::GET, foreign, &[language, same_site, "sec-fetch-mode: cors"], [true, false]),
            (Method::POST, foreign, &["origin: http://other.example:8081"], [true, false]),
            (Method::POST, "localhost", &["origin: http://other.example"], [true, true]),
            (Method::POST, "localhost", &["origin: null"], [true, true]),
            (Method::POST, "localhost", &[cross_site, link], [true, true]),
            (Method::GET, "localhost", &[cross_site, "sec-fetch-mode: no-cors"], [true, true]),
            (Method::GET, "localhost", &[language, cross_site, link], [false, false]),
            (Method::GET, foreign, &[language, "sec-fetch-site: none", link], [false, false]),
            (Method::GET, "10.0.0.5:8081", &[language], [false, false]),
            (Method::GET, "Kafka1:8081", &[language], [false, false]),
            (Method::POST, "localhost:8081", &["origin: http://localhost:8000", same_site], [false, false]),
            (Method::GET, foreign, &["user-agent: Prometheus/3.5.0"], [false, false]),
            (Method::POST, foreign, &["accept-language: *", "sec-fetch-mode: cors"], [false, false]),
        ] {
            let pairs = lines.iter().filter_map(|line| line.split_once(": ")).chain([("host", host)]);
            let headers: HeaderMap =
                pairs.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
            let is_rejected = |auth| rejection(&method, &headers, auth, |name| name == "kafka1").is_some();
            assert_eq!([false, true].map(is_rejected), expected, "{method} {headers:?}");
        }
    }
}
