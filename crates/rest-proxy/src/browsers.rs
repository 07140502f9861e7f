//! Protects the proxy against web pages. A GET here consumes records, so the proxy rejects more than the other listeners
//! do: it serves no page at all, and no link.

use axum::http::request::Parts;
use raftsman_http::url::host_name;

use crate::headers::header;

/// Why a request is rejected, or `None` if it may be served.
pub(super) fn rejection(
    head: &Parts,
    needs_authentication: bool,
    advertised_url: Option<&str>,
) -> Option<&'static str> {
    let has = |name: &str| head.headers.contains_key(name);
    if has("origin") || header(head, "sec-fetch-site").is_some_and(|site| site != "none") {
        return Some("browser requests (with Origin or Sec-Fetch-Site) are rejected to prevent CSRF");
    }
    // Every browser names Gecko, and a page can neither change that for another site nor add `Sec-Fetch-Mode`.
    if header(head, "user-agent").is_some_and(|agent| agent.contains("Gecko"))
        && !has("sec-fetch-mode")
        && head.uri.path().contains("/instances/")
    {
        return Some("a web page may have sent this request: use instances without the User-Agent of a browser");
    }
    let is_own =
        |name: &str| advertised_url.and_then(|url| url.split('/').nth(2)).is_some_and(|it| host_name(it) == name);
    raftsman_http::browsers::rejection(&head.method, &head.headers, needs_authentication, is_own)
}

#[cfg(test)]
mod tests {
    use axum::http::Request;

    use super::*;

    #[test]
    fn a_get_of_a_page_is_rejected_and_those_of_programs_and_people_are_not() {
        let (browser, language) = (("user-agent", "Mozilla/5.0 (KHTML, like Gecko)"), ("accept-language", ""));
        let typed = [browser, language, ("sec-fetch-site", "none"), ("sec-fetch-mode", "navigate")];
        let records = "/consumers/g/instances/i/records";
        // Whether it is rejected without credentials, and with them.
        for (host, path, headers, expected) in [
            ("10.0.0.5:8082", records, &[browser, language][..], [true, true]),
            ("other.example:8082", records, &[language], [true, false]),
            ("other.example", "/topics", &[browser, language], [true, false]),
            ("10.0.0.5:8082", "/topics", &[browser, language], [false, false]),
            ("Kafka1.example:8082", records, &[language], [false, false]),
            ("localhost", records, &typed, [false, false]),
            ("node1", records, &[("user-agent", "Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4")], [false, false]),
            ("node1", records, &[("user-agent", "node"), language, ("sec-fetch-mode", "cors")], [false, false]),
        ] {
            let request =
                headers.iter().fold(Request::get(path), |request, (name, value)| request.header(*name, *value));
            let (head, ()) = request.header("host", host).body(()).unwrap().into_parts();
            let rejected =
                [false, true].map(|auth| rejection(&head, auth, Some("http://kafka1.example/rest")).is_some());
            assert_eq!(rejected, expected, "{head:?}");
        }
    }
}
