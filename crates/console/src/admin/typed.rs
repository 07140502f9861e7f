//! Says how a typed text is read, so that a form can show it before it is submitted.

use raftsman_changes::principals::principal;
use raftsman_changes::values::typed_value;
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult, Json};
use serde_json::json;

/// Reads the parameter `text` as the value of a `setting`, or else as a principal.
pub(crate) async fn read(query: Query) -> HandlerResult {
    let text = query.need("text")?;
    let value = match query.get("setting") {
        Some(name) => typed_value(name, text),
        None => principal(text).map_err(str::to_owned),
    };
    Ok(Json(json!({ "value": value.map_err(Failure::bad_request)? })))
}
