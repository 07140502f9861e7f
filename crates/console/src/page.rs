//! The files of the page, which are part of the binary.

use axum::extract::Path;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use raftsman_http::response::Failure;

const HTML: &str = "text/html; charset=utf-8";
const CSS: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";
const IMAGE: &str = "image/svg+xml";

macro_rules! files {
    ($($name:literal: $kind:expr),* $(,)?) => {
        &[$(($name, $kind, include_str!(concat!("page/", $name)))),*]
    };
}

/// Name, content type and text of each file.
const FILES: &[(&str, &str, &str)] = files! {
    "index.html": HTML,
    "icon.svg": IMAGE,
    "base.css": CSS,
    "views.css": CSS,
    "access.js": SCRIPT,
    "acls.js": SCRIPT,
    "app.js": SCRIPT,
    "chart.js": SCRIPT,
    "clients.js": SCRIPT,
    "cluster.js": SCRIPT,
    "columns.js": SCRIPT,
    "csv.js": SCRIPT,
    "dead-letters.js": SCRIPT,
    "diff.js": SCRIPT,
    "dom.js": SCRIPT,
    "draft.js": SCRIPT,
    "export.js": SCRIPT,
    "failed-jobs.js": SCRIPT,
    "findings.js": SCRIPT,
    "form.js": SCRIPT,
    "format.js": SCRIPT,
    "group-events.js": SCRIPT,
    "group-forms.js": SCRIPT,
    "groups.js": SCRIPT,
    "headers.js": SCRIPT,
    "history.js": SCRIPT,
    "job-forms.js": SCRIPT,
    "jump.js": SCRIPT,
    "integrity.js": SCRIPT,
    "lag.js": SCRIPT,
    "links.js": SCRIPT,
    "live.js": SCRIPT,
    "loading.js": SCRIPT,
    "login.js": SCRIPT,
    "payload.js": SCRIPT,
    "permissions.js": SCRIPT,
    "pieces.js": SCRIPT,
    "produce.js": SCRIPT,
    "queue-settings.js": SCRIPT,
    "queues.js": SCRIPT,
    "quotas.js": SCRIPT,
    "record.js": SCRIPT,
    "records.js": SCRIPT,
    "schema-form.js": SCRIPT,
    "schemas.js": SCRIPT,
    "search.js": SCRIPT,
    "server.js": SCRIPT,
    "settings.js": SCRIPT,
    "sso.js": SCRIPT,
    "theme.js": SCRIPT,
    "topic-forms.js": SCRIPT,
    "topics.js": SCRIPT,
    "users.js": SCRIPT,
};

pub(crate) async fn index() -> Response {
    file("index.html")
}

pub(crate) async fn asset(Path(name): Path<String>) -> Response {
    file(&name)
}

fn file(name: &str) -> Response {
    match FILES.iter().find(|(known, _, _)| *known == name) {
        // Another version of the node may respond next time.
        Some((_, kind, text)) => ([(CONTENT_TYPE, *kind), (CACHE_CONTROL, "no-cache")], *text).into_response(),
        None => Failure::not_found("there is no such page: the console is at /").into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_is_small_and_loads_nothing_from_elsewhere() {
        let bytes: usize = FILES.iter().map(|(_, _, text)| text.len()).sum();
        assert!(bytes <= 320 << 10, "{bytes} bytes");
        for (name, _, text) in FILES {
            let text = text.replace("http://www.w3.org/2000/svg", "");
            for foreign in ["http://", "https://", "url(//", "innerHTML", "insertAdjacentHTML", "eval(", " style=\""] {
                assert!(!text.contains(foreign), "{name} has {foreign:?}");
            }
        }
    }

    #[test]
    fn every_file_that_another_one_names_is_there() {
        for (name, _, text) in FILES {
            for quoted in text.split(['"', '\'']).filter(|part| part.len() < 40) {
                let file = quoted.strip_prefix("./").unwrap_or(quoted);
                let is_file = [".js", ".css", ".svg"].iter().any(|end| file.ends_with(end)) && !file.contains(' ');
                assert!(!is_file || FILES.iter().any(|(known, _, _)| *known == file), "{name} names {file}");
            }
        }
    }
}
