//! Reads a user's groups from a token. A list that may be incomplete is rejected, because it could miss a DENY.

use std::fmt;

use raftsman_types::UserGroups;
use serde_json::{Map, Value};

const MAX_GROUPS: usize = 1000;
/// The names have to fit into a Kafka client ID, in which the console and the REST proxy pass them to brokers.
const MAX_GROUPS_BYTES: usize = 28_000;

/// Where a token lists its user's groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupsClaim {
    /// A claim's name, followed by the names of nested fields.
    path: Vec<String>,
    /// Separates the names within a string.
    delimiter: Option<String>,
}

impl GroupsClaim {
    /// # Errors
    /// What was expected instead. Other JSONPath syntax is rejected, because it would silently find no groups.
    pub fn parse(text: &str) -> Result<GroupsClaim, &'static str> {
        let text = text.trim();
        let path = text.strip_prefix("$.").map_or_else(|| vec![text], |path| path.split('.').collect());
        if path.iter().any(|name| name.is_empty() || name.contains(['$', '[', ']', '*', '"', '\'', ','])) {
            return Err("one claim name, or a path of names such as $.realm_access.roles");
        }
        let path = path.into_iter().map(str::to_owned).collect();
        Ok(GroupsClaim { path, delimiter: None })
    }

    /// The word `space` stands for a blank, which a properties file would drop.
    #[must_use]
    pub fn with_delimiter(self, delimiter: Option<&str>) -> GroupsClaim {
        let delimiter = delimiter.filter(|text| !text.is_empty());
        let delimiter = delimiter.map(|text| if text.eq_ignore_ascii_case("space") { " " } else { text }.to_owned());
        GroupsClaim { delimiter, ..self }
    }

    /// Whether the claims list the groups themselves, even as an empty list.
    pub(super) fn is_in(&self, claims: &Map<String, Value>) -> bool {
        self.find(claims).is_ok_and(|found| found.is_some_and(|value| !value.is_null()))
    }

    pub(super) fn read(&self, claims: &Map<String, Value>) -> Result<UserGroups, String> {
        let values = match self.find(claims)? {
            // A client can often have the claim left out by omitting a scope, so the user may be in any group.
            None | Some(Value::Null) => return Ok(UserGroups::UNKNOWN),
            Some(Value::Array(values)) => values.as_slice(),
            Some(value) => std::slice::from_ref(value),
        };
        let name = |value: &Value| value.as_str().filter(|name| !name.contains(char::is_control)).map(str::to_owned);
        let mut names: Vec<String> = values.iter().map(name).collect::<Option<_>>().ok_or_else(|| self.malformed())?;
        if let Some(delimiter) = &self.delimiter {
            let parts = names.iter().flat_map(|text| text.split(delimiter)).map(str::trim);
            names = parts.filter(|name| !name.is_empty()).map(str::to_owned).collect();
        }
        let bytes: usize = names.iter().map(String::len).sum();
        if names.len() > MAX_GROUPS || bytes > MAX_GROUPS_BYTES {
            return Err(format!(
                "the token has {} groups of {bytes} bytes, and the limits are {MAX_GROUPS} and {MAX_GROUPS_BYTES}: \
                 have the provider send only the groups that ACLs name",
                names.len()
            ));
        }
        Ok(UserGroups::new(names))
    }

    fn find<'a>(&self, claims: &'a Map<String, Value>) -> Result<Option<&'a Value>, String> {
        let first = self.path[0].as_str();
        // OpenID Connect Core 5.6.2. Entra does this above 200 groups.
        let is_distributed = claims.get("_claim_names").is_some_and(|names| names.get(first).is_some());
        if is_distributed || (first == "groups" && claims.contains_key("hasgroups")) {
            return Err(format!(
                "the provider has left the claim {self} out of the token, usually because of too many groups: use app \
                 roles, or send only the groups that are assigned to the application"
            ));
        }
        let mut found = claims.get(first);
        let outer = first.split_once('.').and_then(|(outer, _)| claims.get(outer));
        if found.is_none() && outer.is_some_and(Value::is_object) {
            return Err(format!("the groups claim {self} is nested in the token: configure it as $.{self}"));
        }
        for name in &self.path[1..] {
            found = match found {
                None | Some(Value::Null) => None,
                Some(Value::Object(fields)) => fields.get(name),
                Some(_) => return Err(self.malformed()),
            };
        }
        Ok(found)
    }

    fn malformed(&self) -> String {
        format!("the token's claim {self} is not a list of group names without control characters")
    }
}

impl fmt::Display for GroupsClaim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.path.len() > 1 { "$." } else { "" }, self.path.join("."))
    }
}
