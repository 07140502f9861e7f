//! The syntax of Kafka's `--add-scram` (KIP-900): `SCRAM-SHA-256=[name=ann,password=secret]`.
//!
//! Beyond Kafka's syntax, one text may hold several users, a quoted value may hold commas, and
//! `stored_key` with `server_key` may stand for the password. No error quotes the text.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use raftsman_types::{ScramCredential, ScramMechanism};
use rand::Rng;

use crate::{SCRAM_ITERATIONS, new_salt, salt_password, scram_credential};

const KEYS: [&str; 7] = ["name", "password", "saltedpassword", "salt", "iterations", "stored_key", "server_key"];

/// A user that a new cluster starts with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitialUser {
    pub name: String,
    pub mechanism: ScramMechanism,
    pub credential: ScramCredential,
}

impl InitialUser {
    /// Reads users with commas, semicolons or white space between them, and hashes their passwords.
    ///
    /// # Errors
    /// A sentence that says what is wrong.
    pub fn parse_all(text: &str, random: &mut impl Rng) -> Result<Vec<InitialUser>, String> {
        let mut users = Vec::new();
        let mut rest = after_separators(text);
        while !rest.is_empty() {
            let (mechanism, values, after) = split_first(rest)?;
            users.push(InitialUser::of(mechanism, &values, random)?);
            rest = after_separators(after);
        }
        Ok(users)
    }

    /// The form for files, which has only the keys that a server stores.
    pub fn to_text(&self) -> String {
        let ScramCredential { salt, iterations, stored_key, server_key, generation: _ } = &self.credential;
        let [salt, stored_key, server_key] = [salt, stored_key, server_key].map(|bytes| STANDARD.encode(bytes));
        let (mechanism, name) = (self.mechanism.name(), &self.name);
        format!(
            "{mechanism}=[name=\"{name}\",iterations={iterations},salt={salt},stored_key={stored_key},server_key={server_key}]"
        )
    }

    fn of(mechanism: ScramMechanism, values: &Values<'_>, random: &mut impl Rng) -> Result<InitialUser, String> {
        let name = *values.get("name").filter(|name| !name.is_empty()).ok_or("You must supply 'name' to add-scram")?;
        let (least, most) = SCRAM_ITERATIONS.into_inner();
        let iterations = values.get("iterations").map_or(Some(least), |text| text.trim().parse().ok());
        let iterations = iterations
            .filter(|iterations| SCRAM_ITERATIONS.contains(iterations))
            .ok_or_else(|| format!("The 'iterations' value must be >= {least} and <= {most} for add-scram"))?;
        let bytes = |key: &str| -> Result<Option<Vec<u8>>, String> {
            let decoded = values.get(key).map(|text| STANDARD_NO_PAD.decode(text.trim().trim_end_matches('=')));
            decoded.transpose().map_err(|_| format!("The '{key}' value must be in base64"))
        };
        let keys = bytes("stored_key")?.zip(bytes("server_key")?);
        let credential = match (values.get("password"), bytes("saltedpassword")?, keys, bytes("salt")?) {
            (Some(&""), ..) => return Err("The 'password' must not be empty".to_owned()),
            (Some(password), _, _, salt) => {
                let salt = salt.unwrap_or_else(|| new_salt(random));
                let salted = salt_password(mechanism, password.as_bytes(), &salt, iterations);
                scram_credential(mechanism, &salted, &salt, iterations)
            }
            (None, Some(salted), _, Some(salt)) => scram_credential(mechanism, &salted, &salt, iterations),
            (None, None, Some((stored_key, server_key)), Some(salt)) => {
                ScramCredential { salt, iterations, stored_key, server_key, generation: 0 }
            }
            (None, None, None, _) => {
                return Err("You must supply one of 'password' or 'saltedpassword' to add-scram".to_owned());
            }
            (None, _, _, None) => return Err("You must supply 'salt' with 'saltedpassword' to add-scram".to_owned()),
        };
        Ok(InitialUser { name: name.to_owned(), mechanism, credential })
    }
}

type Values<'a> = BTreeMap<&'a str, &'a str>;

fn after_separators(text: &str) -> &str {
    text.trim_start_matches(|c: char| c == ',' || c == ';' || c.is_whitespace())
}

/// The mechanism and the values of the first user, and the text after it.
fn split_first(text: &str) -> Result<(ScramMechanism, Values<'_>, &str), String> {
    let form = "Expected SCRAM-SHA-256=[name=NAME,password=PASSWORD], or the same with SCRAM-SHA-512";
    let (mechanism, rest) = text.split_once('=').ok_or(form)?;
    let mechanism = ScramMechanism::from_name(mechanism.trim()).ok_or(form)?;
    let mut rest = rest.trim_start().strip_prefix('[').ok_or("Expected configuration string to start with [")?;
    let mut values = Values::new();
    loop {
        let known = rest.split_once('=').filter(|(key, _)| KEYS.contains(&key.trim()));
        let (key, after_key) = known.ok_or_else(|| {
            format!("Expected KEY=VALUE with one of {}; a value with a comma needs double quotes", KEYS.join(", "))
        })?;
        let (value, after) = split_value(after_key).ok_or("Expected configuration string to end with ]")?;
        values.insert(key.trim(), value);
        match after.strip_prefix(',') {
            Some(more) => rest = more,
            None => return Ok((mechanism, values, &after[1..])),
        }
    }
}

/// A value, and the text from the comma or bracket that ends it. A bracket ends it only if nothing
/// or another user follows, because passwords may have brackets.
fn split_value(text: &str) -> Option<(&str, &str)> {
    let is_next_user = |text: &str| text.get(..6).map_or(text.is_empty(), |head| head.eq_ignore_ascii_case("SCRAM-"));
    let is_end =
        |after: &str| after.starts_with(',') || after.strip_prefix(']').map(after_separators).is_some_and(is_next_user);
    let quoted = text.strip_prefix('"').and_then(|inner| {
        let (at, _) = inner.match_indices('"').find(|(at, _)| is_end(&inner[at + 1..]))?;
        Some((&inner[..at], &inner[at + 1..]))
    });
    quoted.or_else(|| text.match_indices([',', ']']).map(|(at, _)| text.split_at(at)).find(|(_, after)| is_end(after)))
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand::rngs::StdRng;

    use super::*;

    fn parse(text: &str) -> Result<Vec<InitialUser>, String> {
        InitialUser::parse_all(text, &mut StdRng::seed_from_u64(1))
    }

    fn has_password(user: &InitialUser, password: &str) -> bool {
        let ScramCredential { salt, iterations, .. } = &user.credential;
        let salted = salt_password(user.mechanism, password.as_bytes(), salt, *iterations);
        scram_credential(user.mechanism, &salted, salt, *iterations) == user.credential
    }

    #[test]
    fn passwords_arrive_as_they_were_meant() {
        for (values, password) in [
            ("name=ann,password=a=b", "a=b"),
            ("name=\"ann\",password=\"a,b\"", "a,b"),
            ("password=a]b[,name=ann,iterations=8192", "a]b["),
            ("name=ann, password=a b]", "a b]"),
            ("name=ann,password=\"open", "\"open"),
            ("name=ann,salt=\"c2FsdA==\",password=ä", "ä"),
        ] {
            let users = parse(&format!("SCRAM-SHA-256=[{values}]")).unwrap();
            assert!(users.len() == 1 && users[0].name == "ann" && has_password(&users[0], password), "{values}");
            assert_eq!(parse(&users[0].to_text()), Ok(users));
        }
    }

    #[test]
    fn a_salted_password_stands_for_the_password() {
        let salted = STANDARD.encode(salt_password(ScramMechanism::Sha512, b"secret", b"salt", 8192));
        let text = format!("SCRAM-SHA-512=[name=ann,iterations=8192,salt=c2FsdA,saltedpassword=\"{salted}\"]");
        assert!(has_password(&parse(&text).unwrap()[0], "secret"));
    }

    #[test]
    fn several_users_have_any_separator() {
        for separator in [",", ";", " ", ",\n"] {
            let text =
                format!("SCRAM-SHA-256=[name=a,password=1]{separator}SCRAM-SHA-512=[name=b,password=2]{separator}");
            let users = parse(&text).unwrap();
            assert!(users.len() == 2 && has_password(&users[0], "1") && has_password(&users[1], "2"), "{text}");
        }
    }

    #[test]
    fn mistakes_are_named_without_the_password() {
        for (text, said) in [
            ("hunter2", "Expected SCRAM-SHA-256=["),
            ("SCRAM-SHA-1=[name=a,password=hunter2]", "Expected SCRAM-SHA-256=["),
            ("SCRAM-SHA-256=name=a,password=hunter2", "start with ["),
            ("SCRAM-SHA-256=[name=a,password=hunter2", "end with ]"),
            ("SCRAM-SHA-256=[password=hunter2]", "supply 'name'"),
            ("SCRAM-SHA-256=[name=a]", "one of 'password'"),
            ("SCRAM-SHA-256=[name=a,password=]", "not be empty"),
            ("SCRAM-SHA-256=[name=a,password=x,hunter2=]", "needs double quotes"),
            ("SCRAM-SHA-256=[name=a,saltedpassword=c2FsdA]", "supply 'salt'"),
            ("SCRAM-SHA-256=[name=a,salt=!,password=hunter2]", "base64"),
            ("SCRAM-SHA-256=[name=a,iterations=4095,password=hunter2]", ">= 4096"),
            ("SCRAM-SHA-256=[name=a,iterations=16385,password=hunter2]", "<= 16384"),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.contains(said) && !error.contains("hunter2"), "{text}: {error}");
        }
    }
}
