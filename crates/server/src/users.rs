//! A new cluster's initial users, and the secret key for delegation tokens.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_config::{ConfigError, ServerConfig, Settings};
use raftsman_metadata::ScramUsers;
use raftsman_sasl::{InitialUser, TokenKey};
use raftsman_settings::node;

use crate::directories::write_format_file;

/// The file in `metadata.log.dir` with the users of `kafka-storage format --add-scram`.
const INITIAL_USERS_FILE: &str = "first-users";

/// Stores the users for the cluster's formation in a file that only its owner can read, replacing those of an
/// earlier call. Returns the file's path.
///
/// # Errors
/// The directory or the file cannot be written.
pub fn store_initial_users(metadata_log_dir: &Path, users: &[InitialUser]) -> io::Result<PathBuf> {
    let lines: Vec<String> = users.iter().map(InitialUser::to_text).collect();
    write_format_file(metadata_log_dir, INITIAL_USERS_FILE, 0o600, &lines)
}

/// The users from `INITIAL_USERS_FILE` and from `initial.scram.users`, which takes precedence.
pub(crate) fn initial_users(config: &ServerConfig) -> Result<ScramUsers, ConfigError> {
    let (settings, path) = (&config.settings, config.metadata_log_dir.join(INITIAL_USERS_FILE));
    let parse = |text: &str| InitialUser::parse_all(text, &mut raftsman_env::random::rng());
    let unreadable = |why: String| {
        let remedy = "run `kafka-storage format --add-scram` again as this node's user, or delete the file";
        ConfigError::Contradiction(format!("the initial users in {} cannot be read: {why}; {remedy}", path.display()))
    };
    let stored = match fs::read_to_string(&path) {
        Ok(text) => parse(&text).map_err(unreadable)?,
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(unreadable(error.to_string())),
    };
    let key = node::INITIAL_SCRAM_USERS;
    let given = parse(settings.text(key).unwrap_or_default()).map_err(|why| settings.malformed(key, &why))?;
    let users = stored.into_iter().chain(given);
    Ok(users.map(|user| ((Arc::<str>::from(user.name), user.mechanism), Arc::new(user.credential))).collect())
}

pub(crate) fn token_key(settings: &Settings) -> Option<TokenKey> {
    let secret = settings.text(node::DELEGATION_TOKEN_SECRET_KEY);
    secret.or_else(|| settings.text(node::DELEGATION_TOKEN_MASTER_KEY)).map(TokenKey::new)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn load(pairs: &[(&str, &str)]) -> ServerConfig {
        let pairs: Vec<_> = pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        ServerConfig::load(None, &pairs, std::iter::empty()).unwrap().0
    }

    #[test]
    fn initial_users_come_from_a_private_file_and_from_the_setting() {
        let home = tempfile::tempdir().unwrap();
        let text = "SCRAM-SHA-256=[name=ann,password=hunter2] SCRAM-SHA-256=[name=bob,password=hunter2]";
        let path = store_initial_users(home.path(), &InitialUser::parse_all(text, &mut rand::rng()).unwrap()).unwrap();
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert!(!fs::read_to_string(&path).unwrap().contains("password"));
        let with = |users| {
            initial_users(&load(&[("log.dirs", home.path().to_str().unwrap()), ("initial.scram.users", users)]))
        };
        let users = with("SCRAM-SHA-256=[name=bob,password=b,iterations=5000]").unwrap();
        let found: Vec<_> = users.iter().map(|((name, _), credential)| (&**name, credential.iterations)).collect();
        assert_eq!(found, [("ann", 4096), ("bob", 5000)]);
        let error = with("ann:hunter2").unwrap_err().to_string();
        assert!(error.contains("initial.scram.users") && !error.contains("hunter2"), "{error}");
    }

    #[test]
    fn the_token_key_has_an_older_name() {
        let (new, old) = ("delegation.token.secret.key", "delegation.token.master.key");
        assert_eq!(token_key(&load(&[(new, "")]).settings), None);
        assert_eq!(token_key(&load(&[(old, "a")]).settings), Some(TokenKey::new("a")));
        assert_eq!(token_key(&load(&[(old, "a"), (new, "b")]).settings), Some(TokenKey::new("b")));
    }
}
