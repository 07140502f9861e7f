//! SCRAM credentials (KIP-554).

use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use raftsman_protocol::messages::describe_user_scram_credentials::{DescribeUserScramCredentialsRequest, UserName};
use raftsman_sasl::{SCRAM_ITERATIONS, new_salt, salt_password};
use raftsman_types::{ErrorCode, ScramMechanism};

use crate::connection::check;
use crate::{Client, ClientError};

const ALTER_USER_SCRAM_CREDENTIALS_VERSION: i16 = 0;
const DESCRIBE_USER_SCRAM_CREDENTIALS_VERSION: i16 = 0;

/// One SCRAM credential, without its secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScramDescription {
    /// 1 for SCRAM-SHA-256, 2 for SCRAM-SHA-512.
    pub mechanism: i8,
    /// How many times the password is hashed.
    pub iterations: i32,
}

/// A user with their credentials, or the error for that user.
pub type UserScram = (String, Result<Vec<ScramDescription>, ClientError>);

impl Client {
    /// Sets a user's password for one mechanism. The client hashes the password `iterations` times.
    ///
    /// # Errors
    /// The cluster rejected the request, or no server responded.
    pub async fn set_scram(
        &self,
        user: &str,
        mechanism: ScramMechanism,
        password: &str,
        iterations: u32,
    ) -> Result<(), ClientError> {
        self.alter_scram(user, vec![upsertion(user, mechanism, password, iterations)], &[]).await
    }

    /// # Errors
    /// The user has no such credential, another error, or no server responded.
    pub async fn delete_scram(&self, user: &str, mechanism: ScramMechanism) -> Result<(), ClientError> {
        self.alter_scram(user, Vec::new(), &[mechanism]).await
    }

    /// Sets a user's password for these mechanisms and deletes the other credential, in one change. The iteration
    /// count never decreases. Kafka rejects this, because it accepts one mechanism per change.
    ///
    /// # Errors
    /// The cluster rejected the request, or no server responded.
    pub async fn replace_scram(
        &self,
        user: &str,
        mechanisms: &[ScramMechanism],
        password: &str,
    ) -> Result<(), ClientError> {
        let before = self.scram_of(user).await?;
        let iterations = before.iter().map(|it| it.iterations.unsigned_abs()).fold(*SCRAM_ITERATIONS.start(), u32::max);
        let (set, others): (Vec<_>, Vec<_>) = ScramMechanism::ALL.into_iter().partition(|it| mechanisms.contains(it));
        let upsertions = Vec::from_iter(set.into_iter().map(|it| upsertion(user, it, password, iterations)));
        // `before` may be outdated, so let the controller decide whether there is a credential to delete.
        match self.alter_scram(user, upsertions.clone(), &others).await {
            Err(error) if is_missing(&error) => self.alter_scram(user, upsertions, &[]).await,
            done => done,
        }
    }

    /// Deletes all credentials of a user in one change, which Kafka rejects if there are two.
    /// Returns whether there were any.
    ///
    /// # Errors
    /// The cluster rejected the request, or no server responded.
    pub async fn delete_user(&self, user: &str) -> Result<bool, ClientError> {
        let all = ScramMechanism::ALL;
        for mechanisms in [&all[..]].into_iter().chain(all.chunks(1)) {
            match self.alter_scram(user, Vec::new(), mechanisms).await {
                Err(error) if is_missing(&error) => {}
                done => return done.map(|()| true),
            }
        }
        Ok(false)
    }

    /// The credentials of one user. Empty if the user does not exist.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn scram_of(&self, user: &str) -> Result<Vec<ScramDescription>, ClientError> {
        match self.describe_scram(&[user.to_owned()]).await?.pop() {
            Some((_, Err(error))) if is_missing(&error) => Ok(Vec::new()),
            Some((_, credentials)) => credentials,
            None => Err(self.empty_response("DescribeUserScramCredentials")),
        }
    }

    async fn alter_scram(
        &self,
        user: &str,
        upsertions: Vec<ScramCredentialUpsertion>,
        deleted: &[ScramMechanism],
    ) -> Result<(), ClientError> {
        let deletion =
            |it: &ScramMechanism| ScramCredentialDeletion { name: Str::copy_from(user), mechanism: *it as i8 };
        let request =
            AlterUserScramCredentialsRequest { deletions: deleted.iter().map(deletion).collect(), upsertions };
        let response = self.any_connection().await?.request(&request, ALTER_USER_SCRAM_CREDENTIALS_VERSION).await?;
        let result = response.results.first().ok_or_else(|| self.empty_response("AlterUserScramCredentials"))?;
        check(result.error_code, result.error_message.as_deref(), || format!("SCRAM credentials of {}", result.user))
    }

    /// The SCRAM credentials of `users`, or of all users if the list is empty.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded. Each user has their own result.
    pub async fn describe_scram(&self, users: &[String]) -> Result<Vec<UserScram>, ClientError> {
        let names = users.iter().map(|name| UserName { name: Str::copy_from(name) });
        let request = DescribeUserScramCredentialsRequest { users: (!users.is_empty()).then(|| names.collect()) };
        let version = DESCRIBE_USER_SCRAM_CREDENTIALS_VERSION;
        let response = self.send_to_any(&request, version, "describing SCRAM credentials").await?;
        check(response.error_code, response.error_message.as_deref(), || "describing SCRAM credentials".to_owned())?;
        let results = response.results.iter().map(|result| {
            let what = || format!("SCRAM credentials of {}", result.user);
            let credentials = result
                .credential_infos
                .iter()
                .map(|info| ScramDescription { mechanism: info.mechanism, iterations: info.iterations });
            let checked = check(result.error_code, result.error_message.as_deref(), what);
            (result.user.to_string(), checked.map(|()| credentials.collect()))
        });
        Ok(results.collect())
    }
}

fn upsertion(user: &str, mechanism: ScramMechanism, password: &str, iterations: u32) -> ScramCredentialUpsertion {
    let salt = new_salt(&mut raftsman_env::random::rng());
    ScramCredentialUpsertion {
        name: Str::copy_from(user),
        mechanism: mechanism as i8,
        iterations: iterations.cast_signed(),
        salted_password: salt_password(mechanism, password.as_bytes(), &salt, iterations).into(),
        salt: salt.into(),
    }
}

fn is_missing(error: &ClientError) -> bool {
    error.code() == Some(ErrorCode::ResourceNotFound)
}
